package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"hawser/edge/client/js"
)

const pythonDir = "edge/client/python/"

// writePortable writes the packages that do not depend on the platform: the SDKs and the Helm chart.
// files is the content of the release archive.
func (d *dist) writePortable(b *build, files []file) {
	d.write("hawser-npm-"+b.version+".tgz", func(w io.Writer) error { _, err := w.Write(js.Package()); return err })
	wheel, err := b.wheelName()
	d.err = cmp.Or(d.err, err)
	d.write(wheel+"-py3-none-any.whl", func(w io.Writer) error { return b.writeWheel(w, wheel) })
	var chart []file
	for _, f := range files {
		if name, ok := strings.CutPrefix(f.name, "deploy/helm/"); ok {
			chart = append(chart, file{name: name, mode: f.mode, body: f.body})
		}
	}
	d.write("hawser-chart-"+b.version+".tgz", func(w io.Writer) error { return packGzip(w, chart, b.time) })
}

var (
	projectName = regexp.MustCompile(`(?m)^name = "(.+)"$`)
	separators  = regexp.MustCompile(`[-_.]+`)
)

// wheelName returns the distribution's name and version in the form that a wheel's file names require.
func (b *build) wheelName() (string, error) {
	project, err := b.file(pythonDir + "pyproject.toml")
	if err != nil {
		return "", err
	}
	match := projectName.FindSubmatch(project.body)
	if match == nil {
		return "", fmt.Errorf("%s has no name", project.name)
	}
	return separators.ReplaceAllString(string(match[1]), "_") + "-" + b.version, nil
}

// writeWheel writes the Python SDK in the binary distribution format. It does not use setuptools, so that
// a release needs only Go and is reproducible.
func (b *build) writeWheel(w io.Writer, wheel string) error {
	sdk := os.DirFS(filepath.Join(b.root, pythonDir))
	sources, err := fs.Glob(sdk, "hawser/*.py")
	if err != nil {
		return err
	}
	sources = append(sources, "hawser/py.typed")
	text := make(map[string][]byte)
	for _, name := range append([]string{"pyproject.toml", "README.md", "LICENSE"}, sources...) {
		if text[name], err = fs.ReadFile(sdk, name); err != nil {
			return err
		}
	}
	var files []file
	for _, name := range sources {
		files = append(files, file{name: name, body: text[name]})
	}
	info := wheel + ".dist-info/"
	files = append(files,
		file{name: info + "LICENSE", body: text["LICENSE"]},
		file{name: info + "METADATA", body: wheelMetadata(text["pyproject.toml"], text["README.md"])},
		file{name: info + "WHEEL", body: []byte("Wheel-Version: 1.0\nGenerator: hawser\nRoot-Is-Purelib: true\nTag: py3-none-any\n")})
	var record []byte
	for _, f := range files {
		sum := sha256.Sum256(f.body)
		record = fmt.Appendf(record, "%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(f.body))
	}
	return packZip(w, append(files, file{name: info + "RECORD", body: append(record, info+"RECORD,,\n"...)}))
}

var quoted = regexp.MustCompile(`"([^"]*)"`)

// wheelMetadata translates the project table of pyproject.toml, in which every value is on one line.
func wheelMetadata(project, readme []byte) []byte {
	headers := map[string]string{"name": "Name", "version": "Version", "description": "Summary", "license": "License",
		"requires-python": "Requires-Python", "classifiers": "Classifier", "dependencies": "Requires-Dist", "urls": "Home-page"}
	out := []byte("Metadata-Version: 2.1\n")
	for line := range bytes.Lines(project) {
		if key, value, _ := bytes.Cut(line, []byte(" = ")); headers[string(key)] != "" {
			for _, match := range quoted.FindAllSubmatch(value, -1) {
				out = fmt.Appendf(out, "%s: %s\n", headers[string(key)], match[1])
			}
		}
	}
	return fmt.Appendf(out, "Description-Content-Type: text/markdown\n\n%s", readme)
}

func packZip(w io.Writer, files []file) error {
	archive := zip.NewWriter(w)
	for _, f := range files {
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: time.Date(1980, 1, 2, 0, 0, 0, 0, time.UTC)}
		header.SetMode(0o644)
		entry, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(f.body); err != nil {
			return err
		}
	}
	return archive.Close()
}
