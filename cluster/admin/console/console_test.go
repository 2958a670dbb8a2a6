package console

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"hawser/proto/page"
)

func get(t *testing.T, target string, header http.Header) *http.Response {
	t.Helper()
	r := httptest.NewRequest("GET", target, nil)
	for k, v := range header {
		r.Header[k] = v
	}
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, r)
	return w.Result()
}

func TestServes(t *testing.T) {
	for target, want := range map[string]string{
		"/": "text/html; charset=utf-8", "/console.js": "text/javascript; charset=utf-8", "/console.css": "text/css; charset=utf-8", "/favicon.svg": "image/svg+xml",
	} {
		got := get(t, target, nil)
		if got.StatusCode != 200 || got.Header.Get("Content-Type") != want {
			t.Errorf("%s: got %s %q, want %q", target, got.Status, got.Header.Get("Content-Type"), want)
		}
		if again := get(t, target, http.Header{"If-None-Match": {got.Header.Get("ETag")}}); again.StatusCode != http.StatusNotModified {
			t.Errorf("%s, same ETag: got %s, want 304", target, again.Status)
		}
	}
	for _, target := range []string{"/index.html", "/assets/console.js", "/nothing", "/../console.go"} {
		if got := get(t, target, nil); got.StatusCode != 404 {
			t.Errorf("%s: got %s, want 404", target, got.Status)
		}
	}
}

// TestPolicy verifies that the Content-Security-Policy is strict and that no file violates
// it.
func TestPolicy(t *testing.T) {
	csp := get(t, "/", nil).Header.Get("Content-Security-Policy")
	if !strings.HasPrefix(csp, "default-src 'none';") || strings.Contains(csp, "unsafe") || strings.Contains(csp, "*") {
		t.Errorf("got policy %q, want default-src 'none' and nothing unsafe", csp)
	}
	forbidden := regexp.MustCompile(`(?i)<script(>| [^>]*>[^<])|\son\w+=|\sstyle=|<style|javascript:|innerHTML|https?://(?:[^w]|w[^w])`)
	for name, a := range page.Load(assets, "assets") {
		if hit := forbidden.Find(a.Body); hit != nil {
			t.Errorf("%s: holds %q, which the policy or the page's rules forbid", name, hit)
		}
	}
}

// TestReferences verifies that every file that the page refers to is served, and that every
// element that a script looks up exists.
func TestReferences(t *testing.T) {
	files := page.Load(assets, "assets")
	index := string(files["/"].Body)
	reference := regexp.MustCompile(`(?:src|href)="([^"#]+)"|from "\./([^"]+)"`)
	element := regexp.MustCompile(`\$\("([a-z-]+)"\)`)
	for name, a := range files {
		for _, m := range reference.FindAllStringSubmatch(string(a.Body), -1) {
			if target := "/" + m[1] + m[2]; files[target].Body == nil {
				t.Errorf("%s refers to %s, which is not served", name, target)
			}
		}
		for _, m := range element.FindAllStringSubmatch(string(a.Body), -1) {
			if !strings.Contains(index, `id="`+m[1]+`"`) {
				t.Errorf("%s asks for #%s, which the page does not have", name, m[1])
			}
		}
	}
}

// TestIDs verifies that element IDs are unique. With a duplicate ID, data would appear in
// the wrong element.
func TestIDs(t *testing.T) {
	seen := map[string]bool{}
	for _, m := range regexp.MustCompile(` id="([^"]+)"`).FindAllStringSubmatch(string(page.Load(assets, "assets")["/"].Body), -1) {
		if seen[m[1]] {
			t.Errorf("two elements have the id %s", m[1])
		}
		seen[m[1]] = true
	}
}

// TestOneOwner verifies that only scope.js starts requests and timers, so that none outlives its page.
func TestOneOwner(t *testing.T) {
	start := regexp.MustCompile(`\b(fetch|setTimeout|setInterval|EventSource|WebSocket|XMLHttpRequest)\(`)
	for name, a := range page.Load(assets, "assets") {
		if hit := start.Find(a.Body); hit != nil && name != "/scope.js" {
			t.Errorf("%s: calls %s), want a method of Scope", name, hit)
		}
	}
}
