package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// Media types of an OCI layout.
// https://github.com/opencontainers/image-spec/blob/v1.1.1/media-types.md
const (
	typeIndex    = "application/vnd.oci.image.index.v1+json"
	typeManifest = "application/vnd.oci.image.manifest.v1+json"
	typeConfig   = "application/vnd.oci.image.config.v1+json"
	typeLayer    = "application/vnd.oci.image.layer.v1.tar+gzip"
)

// descriptor refers to a blob by its digest.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Platform    *ociPlatform      `json:"platform,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

type ociPlatform struct {
	Architecture string `json:"architecture"`
	OS           string `json:"os"`
	Variant      string `json:"variant,omitempty"`
}

type manifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Config        descriptor   `json:"config"`
	Layers        []descriptor `json:"layers"`
}

type index struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Manifests     []descriptor `json:"manifests"`
}

// layout collects the files of an OCI layout.
type layout struct{ files []file }

func (l *layout) add(mediaType string, blob []byte) descriptor {
	digest := fmt.Sprintf("%x", sha256.Sum256(blob))
	l.files = append(l.files, file{name: "blobs/sha256/" + digest, mode: 0o644, body: blob})
	return descriptor{MediaType: mediaType, Digest: "sha256:" + digest, Size: len(blob)}
}

func (l *layout) addJSON(mediaType string, v any) (descriptor, error) {
	text, err := json.Marshal(v)
	return l.add(mediaType, text), err
}

// writeLayout writes the images as one multi-platform OCI layout that can be pushed to a
// registry.
func writeLayout(w io.Writer, images []*image) error {
	l := &layout{files: []file{{name: "oci-layout", mode: 0o644, body: []byte(`{"imageLayoutVersion":"1.0.0"}`)}}}
	all := index{SchemaVersion: 2, MediaType: typeIndex}
	for _, i := range images {
		m, err := l.addJSON(typeManifest, manifest{SchemaVersion: 2, MediaType: typeManifest,
			Config: l.add(typeConfig, i.config), Layers: []descriptor{l.add(typeLayer, i.layer)}})
		if err != nil {
			return err
		}
		m.Platform = &ociPlatform{Architecture: i.arch, OS: i.system, Variant: i.variant()}
		all.Manifests = append(all.Manifests, m)
	}
	d, err := l.addJSON(typeIndex, all)
	if err != nil {
		return err
	}
	name := images[0].name
	tag := name[strings.LastIndexByte(name, ':')+1:]
	if !strings.Contains(name, "/") {
		name = "docker.io/library/" + name
	}
	d.Annotations = map[string]string{"org.opencontainers.image.ref.name": tag, "io.containerd.image.name": name}
	top, err := json.Marshal(index{SchemaVersion: 2, MediaType: typeIndex, Manifests: []descriptor{d}})
	if err != nil {
		return err
	}
	return pack(w, append(l.files, file{name: "index.json", mode: 0o644, body: top}), images[0].time)
}

// writeDocker writes the image in the format of "docker save", for use with "docker load"
// and "podman load". Podman preserves the health check only in this format.
func (i *image) writeDocker(w io.Writer) error {
	l := &layout{}
	l.add(typeConfig, i.config)
	l.add(typeLayer, i.layer)
	list, err := json.Marshal([]map[string]any{{"Config": l.files[0].name, "RepoTags": []string{i.name}, "Layers": []string{l.files[1].name}}})
	if err != nil {
		return err
	}
	return pack(w, append(l.files, file{name: "manifest.json", mode: 0o644, body: list}), i.time)
}
