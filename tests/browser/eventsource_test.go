//go:build slow

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"sync/atomic"
	"testing"

	"hawser/edge/node/config"
)

// eventSourcePage subscribes to a channel on another origin, using the function from the
// manual. It publishes with the SDK.
const eventSourcePage = `<!doctype html><title>events</title><ul id="log"></ul>
<script type="module">
import { Hawser } from "http://%[1]s/hawser.js";
const log = (text) => document.querySelector("#log").append(Object.assign(document.createElement("li"), { textContent: text }));
%[3]s
follow("%[2]s/ws/demo?channel=chat", (m) => log(m.publication ? "got " + m.publication.data : Object.keys(m).join()), (channel) => log("gap " + channel), { withCredentials: true });
const refused = new EventSource("http://%[1]s/ws/demo?channel=chat&recover=everything");
refused.onerror = () => log("refused " + refused.readyState);
const hw = new Hawser({ url: "ws://%[1]s/ws/demo" });
window.publish = (text) => void hw.publish("chat", text).then(() => log("sent " + text));
await hw.connect();
</script>`

// TestEventSource verifies that a cross-origin page can open an event stream with
// credentials, and that it misses nothing while a proxy temporarily responds with 502.
func TestEventSource(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../deploy/manual/apps/event-streams.md")
	if err != nil {
		t.Fatal(err)
	}
	follow := regexp.MustCompile("(?s)```js\n(function follow.*?)```").FindSubmatch(manual)
	if follow == nil {
		t.Fatal("the manual has no function follow")
	}
	b, n := newBrowser(t), startNode(t, func(c *config.Config) { c.Hooks.Headers = []string{"Cookie"} })
	var down atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.addrs.Edge})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.CompareAndSwap(true, false) {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, eventSourcePage, n.addrs.Edge, proxy.URL, follow[1])
	}))
	t.Cleanup(func() {
		proxy.Listener.Close() // otherwise the page would reconnect
		proxy.CloseClientConnections()
		proxy.Close()
		site.Close()
	})
	tab := b.Open("events", site.URL)
	tab.Wait("#log", "refused 2")
	tab.Wait("#log", "subscribed")
	tab.evaluate(`publish("one")`, nil)
	tab.Wait("#log", "got one")
	down.Store(true)
	proxy.CloseClientConnections()
	tab.evaluate(`publish("two")`, nil)
	tab.Wait("#log", "got two")
	if text := tab.Text("#log"); down.Load() || regexp.MustCompile(`(?s)gap|got one.*got one`).MatchString(text) {
		t.Errorf("got %q, want each publication once after a 502, and no gap", text)
	}
}
