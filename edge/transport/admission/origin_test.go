package admission

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// admitsPage reports whether a page may connect. It fails the test unless all transports agree.
func admitsPage(t *testing.T, limits Limits, page, host string) bool {
	t.Helper()
	a := New(Config{Limits: limits}, uncounted{}, slog.New(slog.DiscardHandler))
	r := httptest.NewRequest(http.MethodPost, "/ws/demo", nil)
	r.Host = host
	r.Header.Set("Origin", page)
	socket, fallback := a.checkOrigin(r, "demo") == nil, a.AllowOrigin(httptest.NewRecorder(), r)
	stream := fallback
	if scheme, address, _ := strings.Cut(page, "://"); address == host { // the browser omits the origin from a GET
		r.Header.Del("Origin")
		if scheme == "https" {
			r.Header.Set("Sec-Fetch-Site", "same-origin")
		}
		stream = a.AllowOrigin(httptest.NewRecorder(), r)
	}
	if socket != fallback || socket && !stream {
		t.Errorf("%s at %s: WebSocket %v, fallback %v, event stream %v", page, host, socket, fallback, stream)
	}
	return socket
}

// TestProgramsAndUnknownOrigins covers the requests that the list of origins does not decide.
func TestProgramsAndUnknownOrigins(t *testing.T) {
	unknown := func(string) *Tenant { return UnknownTenant }
	a := New(Config{Limits: Limits{Open: true}, Tenant: unknown}, uncounted{}, slog.New(slog.DiscardHandler))
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://other.example/ws/demo", nil)
	if refusal := a.checkOrigin(r, "demo"); refusal != nil {
		t.Errorf("a program's WebSocket: got %v", refusal)
	}
	r.Host = "localhost"
	r.Header.Set("Origin", "http://localhost")
	if a.checkOrigin(r, "demo") != RefuseNotReady || a.AllowOrigin(w, r) || w.Code != http.StatusServiceUnavailable {
		t.Errorf("a page may connect before its tenant's origins are known; the fallback got %d", w.Code)
	}
}

// TestPages verifies that pages from other sites are rejected when Limits.Open is set, even
// if their host name resolves to this machine.
func TestPages(t *testing.T) {
	dev := Limits{Open: true, Origins: []string{"loopback", "file://", "null"}}
	certified := Limits{Open: true, Hosts: []string{"WS.example.org"}}
	for _, tt := range []struct {
		name         string
		limits       Limits
		origin, host string
		want         bool
	}{
		{"a program", Limits{}, "", "x", true},
		{"same host", Limits{}, "https://app.example.org", "app.example.org:443", true},
		{"foreign", Limits{}, "https://evil.example", "app.example.org", false},
		{"no origin", Limits{}, "null", "app.example.org", false},

		{"dev: another port", dev, "http://localhost:5173", "127.0.0.1:8080", true},
		{"dev: the demo page", dev, "http://127.0.0.1:8080", "127.0.0.1:8081", true},
		{"dev: a server's own URL", dev, "http://0.0.0.0:8000", "0.0.0.0:8080", true},
		{"dev: a file", dev, "null", "127.0.0.1:8080", true},
		{"dev: a file in Electron", dev, "file://", "localhost:8080", true},
		{"dev: a foreign site", dev, "https://evil.example", "127.0.0.1:8080", false},
		{"dev: a name that leads here", dev, "http://evil.example:8080", "evil.example:8080", false},
		{"dev: a frame of it", dev, "null", "evil.example:8080", false},
		{"dev: a proxy with TLS", dev, "https://app.test", "app.test", true},

		{"open: own page", Limits{Open: true}, "http://127.0.0.1:8080", "127.0.0.1:8080", true},
		{"open: a name that leads here", Limits{Open: true}, "http://evil.example:8080", "evil.example:8080", false},
		{"open: a name of the certificate", certified, "https://ws.example.org:8443", "ws.example.org:8443", true},
		{"open: a foreign page and a name of the certificate", certified, "https://evil.example",
			"ws.example.org", false},
		{"open, behind a proxy", Limits{Open: true, Origins: []string{"https://app.example.org"}},
			"https://app.example.org", "app.example.org", true},
		{"anything", Limits{Open: true, Origins: []string{"*"}}, "strange", "evil.example", true},
	} {
		if got := admitsPage(t, tt.limits, tt.origin, tt.host); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
	for _, tt := range []struct {
		limits Limits
		host   string
		want   bool
	}{
		{certified, "ws.example.org:8443", true},
		{certified, "ws.example.org.evil.example", false},
		{dev, "localhost:8080", true},
		{dev, "192.0.2.1:8080", true},
		{dev, "evil.example:8080", false},
		{Limits{Open: true}, "evil.example:8080", false},
		{Limits{}, "app.example.org", true},
		{Limits{Open: true, Origins: []string{"https://app.example.org"}}, "app.example.org", true},
	} {
		if got := newOriginPolicy(tt.limits).allows(&http.Request{Host: tt.host}); got != tt.want {
			t.Errorf("fetch from %s with %v: got %v, want %v", tt.host, tt.limits.Origins, got, tt.want)
		}
	}
}

// TestOwnOrigin verifies that a client may name the dialed address as its origin, unless DNS
// rebinding could have produced the request.
func TestOwnOrigin(t *testing.T) {
	limits := Limits{Origins: []string{"https://app.example.org"}}
	for _, tt := range []struct {
		origin, host string
		want         bool
	}{
		{"https://ws.example.org", "ws.example.org", true},
		{"https://ws.example.org:443", "ws.example.org:443", true},
		{"http://10.0.2.2:8080", "10.0.2.2:8080", true},
		{"http://localhost:8080", "localhost:8080", true},
		{"http://evil.example:8080", "evil.example:8080", false},
		{"http://ws.example.org", "ws.example.org", false},
		{"https://ws.example.org:8443", "ws.example.org", false},
		{"http://localhost:5173", "localhost:8080", false},
		{"https://evil.example", "ws.example.org", false},
		{"null", "", false},
	} {
		if got := admitsPage(t, limits, tt.origin, tt.host); got != tt.want {
			t.Errorf("%s at %s: got %v, want %v", tt.origin, tt.host, got, tt.want)
		}
	}
}

// TestOriginOfAProgram verifies that an origin that no browser can send counts as a missing one.
func TestOriginOfAProgram(t *testing.T) {
	limits := Limits{Origins: []string{"https://app.example.org"}}
	for _, header := range []string{"wss://ws.example.org", "ws://other.example:8080", "device", "https://a.example/b"} {
		if !admitsPage(t, limits, header, "ws.example.org:443") {
			t.Errorf("%s was refused", header)
		}
	}
}

// TestRefusedPageIsLogged verifies that each rejected origin is logged once, with the setting to
// change, and again after that setting has changed.
func TestRefusedPageIsLogged(t *testing.T) {
	var text bytes.Buffer
	a := New(Config{}, uncounted{}, slog.New(slog.NewTextHandler(&text, nil)))
	for _, allowed := range []string{"https://app.example.org", "https://www.example.org"} {
		a.Set(Limits{Origins: []string{allowed}})
		for _, page := range []string{"http://localhost:5173", "http://localhost:3000", "null"} {
			text.Reset()
			r := &http.Request{Host: "ws.example.org", Header: http.Header{"Origin": {page}}}
			for range 3 {
				a.checkOrigin(r, "demo")
			}
			got := text.String()
			if strings.Count(got, "\n") != 1 || !strings.Contains(got, "edge.origins") ||
				!strings.Contains(got, "origin="+page) || !strings.Contains(got, "allowed="+allowed) {
				t.Errorf("got %s, want one line with %s and the setting", got, page)
			}
		}
	}
}
