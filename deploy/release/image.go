package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// Paths and the user ID in the container image.
const (
	imageBinary = "/usr/local/bin/hawser"
	imageConfig = "/etc/hawser/hawser.yml"
	imageData   = "/data"
	imageUser   = 65532 // UID of distroless's "nonroot" user; Kubernetes' runAsNonRoot needs a number
)

// image holds the contents of a single-layer container image for one platform.
type image struct {
	platform
	name   string // such as hawser:0.4.0
	time   time.Time
	layer  []byte // gzip-compressed tar archive
	config []byte // imageSpec as JSON
}

// imageSpec is the OCI image configuration, extended with Docker's Healthcheck field. See
// these specifications:
//
//   - https://github.com/opencontainers/image-spec/blob/v1.1.1/config.md
//   - https://github.com/moby/docker-image-spec/blob/v1.3.1/spec.md
type imageSpec struct {
	Architecture string        `json:"architecture"`
	OS           string        `json:"os"`
	Variant      string        `json:"variant,omitempty"`
	Created      time.Time     `json:"created"`
	Config       imageDefaults `json:"config"`
	RootFS       rootFS        `json:"rootfs"`
	History      []history     `json:"history"`
}

// imageDefaults holds the default settings for containers that run the image.
type imageDefaults struct {
	User         string
	ExposedPorts map[string]struct{}
	Env          []string
	Entrypoint   []string
	Cmd          []string
	Volumes      map[string]struct{}
	WorkingDir   string
	Labels       map[string]string
	StopSignal   string
	Healthcheck  healthcheck
}

type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

type rootFS struct {
	Type    string   `json:"type"`
	DiffIDs []string `json:"diff_ids"`
}

type history struct {
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"created_by"`
}

func newImage(b *build) (*image, error) {
	files, err := b.imageFiles()
	if err != nil {
		return nil, err
	}
	var layer bytes.Buffer
	z := gzip.NewWriter(&layer)
	diff := sha256.New() // digest of the uncompressed layer
	if err := pack(io.MultiWriter(z, diff), files, b.time); err != nil {
		return nil, err
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	labels := map[string]string{
		"org.opencontainers.image.title":       "hawser",
		"org.opencontainers.image.description": "Clustered WebSocket server for backends that publish with any NATS client",
		"org.opencontainers.image.licenses":    "Apache-2.0",
		"org.opencontainers.image.version":     b.version,
		"org.opencontainers.image.created":     b.time.Format(time.RFC3339),
	}
	if b.revision != "" {
		labels["org.opencontainers.image.revision"] = b.revision
	}
	if strings.Contains(modulePath, ".") { // the path has a host name
		labels["org.opencontainers.image.source"] = "https://" + modulePath
	}
	repository, err := b.imageRepository()
	if err != nil {
		return nil, err
	}
	spec := imageSpec{
		Architecture: b.arch, OS: b.system, Variant: b.variant(), Created: b.time,
		Config: imageDefaults{
			User:         fmt.Sprintf("%d:%d", imageUser, imageUser),
			ExposedPorts: map[string]struct{}{"8080/tcp": {}, "8090/tcp": {}, "8070/tcp": {}, "4222/tcp": {}, "6222/tcp": {}},
			Env:          []string{"PATH=/usr/local/bin"},
			Entrypoint:   []string{imageBinary},
			Cmd:          []string{"serve", "--config", imageConfig},
			Volumes:      map[string]struct{}{imageData: {}},
			WorkingDir:   imageData, // the default node.data_dir is relative to this directory
			Labels:       labels,
			StopSignal:   "SIGTERM", // on SIGTERM, the node drains its connections before it exits
			Healthcheck: healthcheck{Test: []string{"CMD", imageBinary, "ready", "--config", imageConfig},
				Interval: 10 * time.Second, Timeout: 10 * time.Second, StartPeriod: time.Minute, Retries: 3},
		},
		RootFS:  rootFS{Type: "layers", DiffIDs: []string{fmt.Sprintf("sha256:%x", diff.Sum(nil))}},
		History: []history{{Created: b.time, CreatedBy: "go run ./deploy/release"}},
	}
	config, err := json.Marshal(spec)
	return &image{platform: b.platform, name: repository + ":" + b.version, time: b.time, layer: layer.Bytes(), config: config}, err
}

var chartRepository = regexp.MustCompile(`(?m)^  repository: "(.*)"$`)

// imageRepository returns the default image of the Helm chart, or "hawser" if the chart has none.
func (b *build) imageRepository() (string, error) {
	values, err := b.file("deploy/helm/hawser/values.yaml")
	if err != nil {
		return "", err
	}
	match := chartRepository.FindSubmatch(values.body)
	if match == nil {
		return "", fmt.Errorf("%s has no quoted image.repository", values.name)
	}
	return cmp.Or(string(match[1]), "hawser"), nil
}

// imageFiles returns the contents of the image's layer.
func (b *build) imageFiles() ([]file, error) {
	config, err := b.file("deploy/hawser-container.yml")
	if err != nil {
		return nil, err
	}
	config.name = imageConfig[1:]
	// Include the public root CAs, which are needed to verify JWKS endpoints and NATS
	// servers.
	authorities := file{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644}
	for root := range bundle.Roots() {
		if root.Constraint == nil { // a PEM bundle cannot express constraints on a CA
			authorities.body = append(authorities.body, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	all := []file{
		{name: "data/", mode: 0o700, owner: imageUser}, // a new volume inherits this directory's owner and mode
		config, authorities,
		{name: "tmp/", mode: 0o1777},
		{name: imageBinary[1:], mode: 0o755, body: b.binary},
	}
	for _, f := range b.licences {
		f.name = "usr/local/share/hawser/" + f.name
		all = append(all, f)
	}
	return withParents(all), nil
}

// withParents inserts an entry for each parent directory before the files in it. Otherwise,
// Docker would create the missing directories with access for root only, and the image's
// user would be unable to run the binary.
func withParents(files []file) []file {
	var all []file
	made := map[string]bool{}
	for _, f := range files {
		for i, r := range strings.TrimSuffix(f.name, "/") {
			if dir := f.name[:i+1]; r == '/' && !made[dir] {
				made[dir] = true
				all = append(all, file{name: dir, mode: 0o755})
			}
		}
		all = append(all, f)
	}
	return all
}
