package demo

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"

	"hawser/edge/client/js"
)

func get(t *testing.T, method, target string, header http.Header) *http.Response {
	t.Helper()
	r := httptest.NewRequest(method, target, nil)
	for k, v := range header {
		r.Header[k] = v
	}
	w := httptest.NewRecorder()
	Handler(subjects).ServeHTTP(w, r)
	return w.Result()
}

func subjects(tenant string) Subjects {
	return Subjects{Publish: "hw.app." + tenant + ".publish", Session: "hw.session." + tenant}
}

// TestSubjects verifies that /subjects returns the node's subjects. Invalid names must
// produce empty subjects. The page quotes valid names in its example commands.
func TestSubjects(t *testing.T) {
	for query, want := range map[string]string{
		"?tenant=demo":  `{"publish":"hw.app.demo.publish","session":"hw.session.demo"}`,
		"?tenant=a*b":   `{"publish":"","session":""}`,
		"?tenant=de.mo": `{"publish":"","session":""}`,
		"?tenant=a%0Ab": `{"publish":"","session":""}`,
		"":              `{"publish":"","session":""}`,
	} {
		answer := get(t, "GET", "/subjects"+query, nil)
		body, err := io.ReadAll(answer.Body)
		if err != nil || string(body) != want || answer.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%s: got %s, %v, want %s", query, body, err, want)
		}
	}
}

func TestStatus(t *testing.T) {
	for _, tt := range []struct {
		method, target string
		status         int
		mediaType      string
	}{
		{"GET", "/", 200, "text/html; charset=utf-8"},
		{"HEAD", "/", 200, "text/html; charset=utf-8"},
		{"GET", "/?room=x", 200, "text/html; charset=utf-8"},
		{"GET", "/hawser.js", 200, "text/javascript; charset=utf-8"},
		{"GET", "/hawser.tgz", 200, "application/gzip"},
		{"GET", "/demo.js", 200, "text/javascript; charset=utf-8"},
		{"GET", "/demo.css", 200, "text/css; charset=utf-8"},
		{"GET", "/favicon.svg", 200, "image/svg+xml"},
		{"POST", "/", 405, ""},
		{"GET", "/index.html", 404, ""}, // the page is served only at /
		{"GET", "/assets/demo.js", 404, ""},
		{"GET", "/../demo.go", 404, ""},
		{"GET", "/nothing", 404, ""},
	} {
		got := get(t, tt.method, tt.target, nil)
		if got.StatusCode != tt.status {
			t.Errorf("%s %s: got status %d, want %d", tt.method, tt.target, got.StatusCode, tt.status)
		}
		if mt := got.Header.Get("Content-Type"); tt.mediaType != "" && mt != tt.mediaType {
			t.Errorf("%s %s: got type %q, want %q", tt.method, tt.target, mt, tt.mediaType)
		}
	}
}

// TestSDK verifies that a node without the demo page still serves the SDK, both to pages of
// any origin and to npm. No other demo files are served.
func TestSDK(t *testing.T) {
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	for _, target := range []string{"/hawser.tgz", "/hawser-" + js.Version() + ".tgz"} {
		w := httptest.NewRecorder()
		SDK(next).ServeHTTP(w, httptest.NewRequest("GET", target, nil))
		if got := w.Header(); w.Code != 200 || got.Get("Content-Type") != "application/gzip" || got.Get("Cache-Control") != "no-cache" || got.Get("ETag") == "" {
			t.Errorf("GET %s: got status %d, %v, want application/gzip with an ETag, asked again each time", target, w.Code, got)
		}
		if !bytes.Equal(w.Body.Bytes(), js.Package()) {
			t.Errorf("GET %s: got %d bytes, want the package", target, w.Body.Len())
		}
	}
	for _, tt := range []struct {
		method, target string
		status         int
	}{{"GET", "/hawser.js", 200}, {"HEAD", "/hawser.js", 200}, {"POST", "/hawser.js", 405}, {"GET", "/", 418}, {"GET", "/demo.js", 418}, {"GET", "/hawser-0.0.0.tgz", 418}} {
		w := httptest.NewRecorder()
		SDK(next).ServeHTTP(w, httptest.NewRequest(tt.method, tt.target, nil))
		if w.Code != tt.status {
			t.Errorf("%s %s: got status %d, want %d", tt.method, tt.target, w.Code, tt.status)
		}
		if tt.status != 200 {
			continue
		}
		for name, want := range map[string]string{"Content-Type": "text/javascript; charset=utf-8", "Cache-Control": "no-cache", "Access-Control-Allow-Origin": "*"} {
			if got := w.Header().Get(name); got != want {
				t.Errorf("%s %s: got %s %q, want %q", tt.method, tt.target, name, got, want)
			}
		}
	}
}

func TestRevalidation(t *testing.T) {
	first := get(t, "GET", "/demo.js", nil)
	etag := first.Header.Get("ETag")
	if cc := first.Header.Get("Cache-Control"); etag == "" || cc != "no-cache" {
		t.Fatalf("got ETag %q, Cache-Control %q, want an ETag and no-cache", etag, cc)
	}
	again := get(t, "GET", "/demo.js", http.Header{"If-None-Match": {etag}})
	if again.StatusCode != http.StatusNotModified {
		t.Errorf("same ETag: got status %d, want 304", again.StatusCode)
	}
}

// TestPolicy verifies that the Content-Security-Policy is strict and that no file violates
// it.
func TestPolicy(t *testing.T) {
	csp := get(t, "GET", "/", nil).Header.Get("Content-Security-Policy")
	if !strings.HasPrefix(csp, "default-src 'none';") || strings.Contains(csp, "unsafe") || strings.Contains(csp, "*") {
		t.Errorf("got policy %q, want default-src 'none' and nothing unsafe", csp)
	}
	if !strings.Contains(csp, "; connect-src 'self' ws: wss:;") {
		t.Errorf("got policy %q, want WebSockets to any node: sessions move", csp)
	}
	forbidden := regexp.MustCompile(`(?i)<script(>| [^>]*>[^<])|\son\w+=|\sstyle=|<style|javascript:|innerHTML|https?://(?:[^w]|w[^w])`)
	for name, a := range loadFiles() {
		if _, ours := loadSDK()[name]; ours {
			continue // the SDK's documentation may contain URLs
		}
		if hit := forbidden.Find(a.Body); hit != nil {
			t.Errorf("%s: holds %q, which the policy or the page's rules forbid", name, hit)
		}
	}
}

// TestReferences verifies that every file that the page refers to is served.
func TestReferences(t *testing.T) {
	files := loadFiles()
	reference := regexp.MustCompile(`(?:src|href)="([^"#]+)"|from "\./([^"]+)"`)
	for name, a := range files {
		if path.Ext(name) == ".tgz" {
			continue // references inside the archive are relative to the archive
		}
		for _, m := range reference.FindAllStringSubmatch(string(a.Body), -1) {
			if target := "/" + m[1] + m[2]; files[target].Body == nil {
				t.Errorf("%s refers to %s, which is not served", name, target)
			}
		}
	}
}
