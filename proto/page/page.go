// Package page serves the files of an embedded web page with a media type, an ETag and
// restrictive security headers.
//
// The package does not start any goroutines, and it does not read any files after Load
// returns.
package page

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"time"
)

// mediaTypes maps file extensions to media types. It replaces mime.TypeByExtension, whose
// result depends on the host's configuration. The type must be correct because
// X-Content-Type-Options disables content sniffing.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
	".json": "application/json",
	".md":   "text/plain; charset=utf-8",
	".tgz":  "application/gzip",
}

// File is one file of a web page. It is immutable.
type File struct {
	Body []byte

	mediaType, etag string
}

// NewFile returns a File whose media type is determined by the extension of name. It panics
// if the extension is unknown.
func NewFile(name string, body []byte) File {
	mediaType := mediaTypes[path.Ext(name)]
	if mediaType == "" {
		panic(fmt.Sprintf("page: unknown media type for %s; add its extension to mediaTypes", name))
	}
	sum := sha256.Sum256(body)
	return File{Body: body, mediaType: mediaType, etag: `"` + hex.EncodeToString(sum[:12]) + `"`}
}

// Load returns the files in an embedded directory, keyed by URL path. The file index.html
// is served only at "/". Load panics if a file cannot be read, because that indicates a
// broken build.
func Load(dir fs.FS, name string) map[string]File {
	entries, err := fs.ReadDir(dir, name)
	if err != nil {
		panic(fmt.Sprintf("page: cannot list the embedded files: %v", err))
	}
	files := make(map[string]File, len(entries))
	for _, e := range entries {
		body, err := fs.ReadFile(dir, path.Join(name, e.Name()))
		if err != nil {
			panic(fmt.Sprintf("page: cannot read embedded file %s: %v", e.Name(), err))
		}
		at := "/" + e.Name()
		if at == "/index.html" {
			at = "/"
		}
		files[at] = NewFile(e.Name(), body)
	}
	return files
}

// Serve responds to a GET or HEAD request with the file, using policy as the
// Content-Security-Policy.
func (f File) Serve(w http.ResponseWriter, r *http.Request, policy string) {
	h := w.Header()
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed; use GET or HEAD", http.StatusMethodNotAllowed)
		return
	}
	h.Set("Content-Type", f.mediaType)
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	// File names do not include a version, so browsers must revalidate their cached copy on
	// every request. This prevents mixing files from different releases. The ETag allows a
	// 304 response.
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", f.etag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.Body))
}
