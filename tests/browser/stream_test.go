//go:build slow

package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"testing"

	"hawser/edge/node/config"
)

// TestPageWithoutWebSockets verifies that the demo page works behind a proxy that blocks
// WebSockets, as some office and hotel networks do.
func TestPageWithoutWebSockets(t *testing.T) {
	b, n := newBrowser(t), startNode(t, func(*config.Config) {})
	page, err := url.Parse(n.Page())
	if err != nil {
		t.Fatal(err)
	}
	forward := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: page.Scheme, Host: page.Host})
		r.Out.Host = r.In.Host
	}}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			http.Error(w, "no upgrades here", http.StatusBadRequest)
			return
		}
		// Without full duplex, Go's server closes the request body when it writes the first
		// response byte. That drops the connection to the node if the proxy has not
		// finished reading the body (golang.org/issue/40747).
		if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
			t.Error(err)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		proxy.CloseClientConnections()
		proxy.Close()
	})
	blocked, direct := b.Open("blocked", proxy.URL+page.Path), openDemo(b, n, "direct")
	blocked.Wait("#status-text", "Connected")
	blocked.Wait(`#channels li[data-state="active"]`, "chat")
	direct.say("can you hear me?")
	blocked.Wait("#messages", "can you hear me?")
	blocked.say("yes, by HTTP")
	direct.Wait("#messages", "yes, by HTTP")
	direct.Wait("#here", "You and 1 other are here")
	blocked.Click("#toggle")
	blocked.Wait("#status-text", "Disconnected")
	direct.Wait("#here", "only you") // the node has closed the HTTP stream
	blocked.CheckProblems(regexp.MustCompile(`WebSocket connection to .* failed|the WebSocket handshake failed`))
}
