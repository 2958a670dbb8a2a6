package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"testing"
	"time"
)

// readTar returns the headers and contents of an archive by name.
func readTar(t *testing.T, r io.Reader) (headers map[string]*tar.Header, files map[string][]byte) {
	t.Helper()
	headers, files = map[string]*tar.Header{}, map[string][]byte{}
	for r := tar.NewReader(r); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return headers, files
		}
		if err != nil {
			t.Fatal(err)
		}
		headers[header.Name] = header
		if files[header.Name], err = io.ReadAll(r); err != nil {
			t.Fatal(err)
		}
	}
}

func testImage(t *testing.T, arch string) *image {
	t.Helper()
	i, err := newImage(&build{
		platform: platform{"linux", arch},
		binary:   []byte(arch),
		version:  "0.4.0",
		time:     time.Unix(1e9, 0).UTC(),
		root:     "../..",
	})
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// TestLayout follows the descriptors from the index to each file, the way that a registry
// would.
func TestLayout(t *testing.T) {
	var archive bytes.Buffer
	if err := writeLayout(&archive, []*image{testImage(t, "amd64"), testImage(t, "arm64")}); err != nil {
		t.Fatal(err)
	}
	_, files := readTar(t, &archive)
	read := func(d descriptor, into any) []byte {
		t.Helper()
		body, ok := files["blobs/sha256/"+strings.TrimPrefix(d.Digest, "sha256:")]
		if !ok || fmt.Sprintf("sha256:%x", sha256.Sum256(body)) != d.Digest || len(body) != d.Size {
			t.Fatalf("%+v: the layout has %d bytes of another hash or size", d, len(body))
		}
		if into != nil {
			if err := json.Unmarshal(body, into); err != nil {
				t.Fatal(err)
			}
		}
		return body
	}
	if string(files["oci-layout"]) != `{"imageLayoutVersion":"1.0.0"}` {
		t.Errorf("oci-layout has %s", files["oci-layout"])
	}
	var top, all index
	if err := json.Unmarshal(files["index.json"], &top); err != nil || len(top.Manifests) != 1 {
		t.Fatalf("index.json has %+v (%v), want one image for all platforms", top, err)
	}
	read(top.Manifests[0], &all)
	var platforms []string
	for _, d := range all.Manifests {
		platforms = append(platforms, path.Join(d.Platform.OS, d.Platform.Architecture, d.Platform.Variant))
		var m manifest
		var config imageSpec
		read(d, &m)
		read(m.Config, &config)
		layer, err := gzip.NewReader(bytes.NewReader(read(m.Layers[0], nil)))
		if err != nil {
			t.Fatal(err)
		}
		plain, err := io.ReadAll(layer)
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintf("sha256:%x", sha256.Sum256(plain))
		if got != config.RootFS.DiffIDs[0] || config.Architecture != d.Platform.Architecture {
			t.Errorf("the configuration says %+v for %s, and the layer is %s", config.RootFS, config.Architecture, got)
		}
	}
	if got := strings.Join(platforms, " "); got != "linux/amd64 linux/arm64/v8" {
		t.Errorf("got images for %s", got)
	}
}

// TestImageFiles verifies that the image's user can run the binary and write to the data
// directory. Every directory must have an entry in the layer, because Docker makes unlisted
// directories accessible only to root.
func TestImageFiles(t *testing.T) {
	i := testImage(t, "amd64")
	if i.name != "hawser:0.4.0" {
		t.Errorf("got the name %s, want the tag that the Helm chart uses", i.name)
	}
	layer, err := gzip.NewReader(bytes.NewReader(i.layer))
	if err != nil {
		t.Fatal(err)
	}
	headers, files := readTar(t, layer)
	for name := range headers {
		if parent := path.Dir(strings.TrimSuffix(name, "/")); parent != "." && headers[parent+"/"] == nil {
			t.Errorf("%s is in a directory that is not listed", name)
		}
	}
	for name, want := range map[string]struct{ mode, owner int }{
		"data/":                 {0o700, imageUser},
		"tmp/":                  {0o1777, 0},
		"usr/local/bin/":        {0o755, 0},
		"usr/local/bin/hawser":  {0o755, 0},
		"etc/hawser/hawser.yml": {0o644, 0},
	} {
		if h := headers[name]; h == nil || int(h.Mode) != want.mode || h.Uid != want.owner {
			t.Errorf("%s: got %+v, want mode %o and user %d", name, h, want.mode, want.owner)
		}
	}
	if n := bytes.Count(files["etc/ssl/certs/ca-certificates.crt"], []byte("BEGIN CERTIFICATE")); n < 50 {
		t.Errorf("got %d public authorities, want those of the web", n)
	}
}
