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

// TestPageWithoutWebSockets: a proxy lets no WebSocket through, as in some offices and
// hotels, and the page works all the same.
func TestPageWithoutWebSockets(t *testing.T) {
	b, n := newBrowser(t), startNode(t, func(c *config.Config) { c.Edge.StreamSecret = "required" })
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
		// Else Go's server closes the request's body with the answer's first byte, which cuts
		// the connection to the node when its goroutine has not read the end yet (golang.org/issue/40747).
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
	direct.Wait("#here", "only you") // the node has ended the stream
	blocked.CheckProblems(regexp.MustCompile(`WebSocket connection to .* failed|the WebSocket handshake failed`))
}
