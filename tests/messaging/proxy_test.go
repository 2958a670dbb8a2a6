//go:build slow

package messaging

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startProxy starts a node behind a TLS proxy that also speaks HTTP/2. The proxy responds with the status
// that "refuse" returns, unless that is 0. The result's TLS configuration has been used for an HTTP/2 request.
func startProxy(t *testing.T, refuse func(*http.Request) int) (*harness.Process, client.Config) {
	h := harness.Start(t, harness.Setup{Config: `
auth: {allow_anonymous: true}
channels: [{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]`})
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: h.Edge})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := refuse(r); status != 0 {
			w.WriteHeader(status)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	server.EnableHTTP2, server.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	t.Cleanup(server.Close)
	response, err := server.Client().Get(server.URL)
	if err != nil || response.ProtoMajor != 2 {
		t.Fatalf("got %v, %v; want a response over HTTP/2", response, err)
	}
	response.Body.Close()
	return h, client.Config{
		URL: "wss://" + server.Listener.Addr().String() + "/ws/demo",
		TLS: server.Client().Transport.(*http.Transport).TLSClientConfig,
	}
}

// TestSharedTLSConfig verifies that both transports work with a TLS configuration to which net/http has added HTTP/2.
func TestSharedTLSConfig(t *testing.T) {
	t.Parallel()
	for transport, method := range map[string]string{"WebSocket": http.MethodGet, "fallback": http.MethodPost} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			h, cfg := startProxy(t, func(r *http.Request) int {
				if r.Method != method {
					return http.StatusForbidden
				}
				return 0
			})
			if err := harness.DialSDK(t, h, cfg).Publish(testkit.Context(t), "news", []byte("1")); err != nil {
				t.Error(err)
			}
			if got := strings.Join(cfg.TLS.NextProtos, " "); got != "h2 http/1.1" {
				t.Errorf("the application's configuration now offers %q, want it unchanged", got)
			}
		})
	}
}

// TestFallbackBehindProxy verifies that the fallback requests no compression, and that its errors name a proxy's refusal.
func TestFallbackBehindProxy(t *testing.T) {
	t.Parallel()
	const limit = 1024
	h, cfg := startProxy(t, func(r *http.Request) int {
		switch {
		case r.Method != http.MethodPost:
			return http.StatusForbidden
		case r.ContentLength > limit:
			return http.StatusRequestEntityTooLarge
		case r.Header.Get("Accept-Encoding") != "":
			t.Error("the client accepts a compressed stream, which it cannot read")
		}
		return 0
	})
	cfg.Header = http.Header{"Accept-Encoding": {"gzip"}}
	err := harness.DialSDK(t, h, cfg).Publish(testkit.Context(t), "news", make([]byte, limit))
	if err == nil || !strings.Contains(err.Error(), "413 Request Entity Too Large") {
		t.Errorf("got %v, want an error with the proxy's status", err)
	}
}
