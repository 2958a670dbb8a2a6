package js

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"
)

// files holds the SDK content that npm would include in the published package.
//
//go:embed package.json README.md LICENSE dist
var files embed.FS

// Version is the version in package.json.
var Version = sync.OnceValue(func() string {
	text, err := files.ReadFile("package.json")
	var manifest struct{ Version string }
	if err == nil {
		err = json.Unmarshal(text, &manifest)
	}
	if err != nil {
		panic(fmt.Sprintf("js: embedded package.json: %v", err)) // a test verifies that this cannot happen
	}
	return manifest.Version
})

// Package returns the SDK as a tarball for npm install. The output must depend only on the
// embedded files, because lock files record its hash. Callers must not modify the result.
var Package = sync.OnceValue(func() []byte {
	var archive bytes.Buffer
	// Compression is disabled because its output may differ between Go releases, and the
	// nodes of a cluster may be built with different releases.
	z, err := gzip.NewWriterLevel(&archive, gzip.NoCompression)
	if err != nil {
		panic(fmt.Sprintf("js: %v", err)) // unreachable, because the compression level is valid
	}
	w := tar.NewWriter(z)
	if err := errors.Join(fs.WalkDir(files, ".", addTo(w)), w.Close(), z.Close()); err != nil {
		panic(fmt.Sprintf("js: cannot archive the embedded files: %v", err)) // a test verifies that this cannot happen
	}
	return archive.Bytes()
})

// packed is the modification time of every file in the archive. It matches the fixed time
// that npm pack uses. (npm chose this date because ZIP cannot represent years before 1980.)
var packed = time.Date(1985, 10, 26, 8, 15, 0, 0, time.UTC)

// addTo returns a function that writes each file to w under the package/ directory, as npm
// requires.
func addTo(w *tar.Writer) fs.WalkDirFunc {
	return func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		body, err := files.ReadFile(path)
		if err != nil {
			return err
		}
		header := &tar.Header{Format: tar.FormatUSTAR, Typeflag: tar.TypeReg, Name: "package/" + path, Mode: 0o644, Size: int64(len(body)), ModTime: packed}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		_, err = w.Write(body)
		return err
	}
}
