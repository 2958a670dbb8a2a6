//go:build slow

package js

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// unpack returns the files of an npm package by name.
func unpack(t *testing.T, archive []byte) map[string][]byte {
	t.Helper()
	z, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for r := tar.NewReader(z); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		name, ok := strings.CutPrefix(header.Name, "package/")
		if !ok {
			t.Errorf("%s: want all files below package/", header.Name)
		}
		if files[name], err = io.ReadAll(r); err != nil {
			t.Fatal(err)
		}
	}
}

// TestPackage compares the embedded package with the package that npm builds from this
// directory.
func TestPackage(t *testing.T) {
	files := unpack(t, Package())
	if !strings.Contains(string(files["package.json"]), `"version": "`+Version()+`"`) ||
		!bytes.Equal(files["dist/hawser.min.js"], Module) {
		t.Errorf("version %q: want that of package.json, and the module in dist", Version())
	}
	root, err := os.ReadFile("../../../LICENSE")
	if err != nil || !bytes.Equal(files["LICENSE"], root) {
		t.Errorf("LICENSE (%v): want a copy of the one of the repository", err)
	}
	npm, err := exec.LookPath("npm")
	if err != nil {
		t.Skip("npm is not installed, which makes the package to compare with")
	}
	dir := t.TempDir()
	pack := exec.CommandContext(t.Context(), npm, "pack", "--loglevel=error", "--ignore-scripts", "--offline",
		"--pack-destination", dir)
	pack.Stderr = os.Stderr
	if err := pack.Run(); err != nil {
		t.Fatal(err)
	}
	archive, err := os.ReadFile(dir + "/hawser-" + Version() + ".tgz")
	if err != nil {
		t.Fatal(err)
	}
	want := unpack(t, archive)
	for name := range want {
		if !bytes.Equal(files[name], want[name]) {
			t.Errorf("%s: differs from that of npm pack, or is missing: see the embedded files in package.go", name)
		}
	}
	for name := range files {
		if _, ok := want[name]; !ok {
			t.Errorf("%s: npm pack leaves it out: see files in package.json", name)
		}
	}
}
