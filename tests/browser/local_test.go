//go:build slow

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/node/config"
)

// localPage simulates a developer's page. It runs the README's example and logs the events
// in the document.
const localPage = `<!doctype html><title>mine</title><ul id="log"></ul>
<script type="module">
import { Hawser } from "http://%[1]s/hawser.js";
const log = (text) => document.querySelector("#log").append(Object.assign(document.createElement("li"), { textContent: text }));
const hw = new Hawser({ url: "ws://%[1]s/ws/demo" });
hw.on("state", ({ state, error }) => log(state + " " + (error?.message ?? "")));
hw.subscribe("chat", (data) => log("got " + data.text));
await hw.connect();
await hw.publish("chat", { text: "hi" });
</script>`

// TestLocalPages verifies that a page served from another local port can connect to hawser
// dev. A sandboxed frame must be rejected, because any site can embed one.
func TestLocalPages(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	text := fmt.Sprintf(localPage, n.addrs.Edge)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		if r.URL.Path == "/sandboxed" {
			w.Header().Set("Content-Security-Policy", "sandbox allow-scripts") // same effect as <iframe sandbox>
		}
		fmt.Fprint(w, text)
	}))
	defer server.Close()
	for name, url := range map[string]string{
		"port":    server.URL,
		"name":    strings.Replace(server.URL, "127.0.0.1", "localhost", 1),
		"printed": strings.Replace(server.URL, "127.0.0.1", "0.0.0.0", 1), // the URL that python3 -m http.server prints
	} {
		tab := b.Open(name, url)
		tab.Wait("#log", "connected")
		tab.Wait("#log", "got hi")
		tab.CheckProblems(nil)
	}
	b.Open("sandboxed", server.URL+"/sandboxed").Wait("#log", "4403 origin")
}

// TestRefusedPage verifies that a page that is not allowed to connect receives an
// explanation.
func TestRefusedPage(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, func(c *config.Config) { c.Edge.Origins = []string{"https://app.example.org"} })
	file := filepath.Join(t.TempDir(), "index.html")
	if err := os.WriteFile(file, fmt.Appendf(nil, localPage, n.addrs.Edge), 0o600); err != nil {
		t.Fatal(err)
	}
	tab := b.Open("file", "file://"+file)
	tab.Wait("#log", "suspended disconnected: 4403 origin")
}

// crowdPage connects several clients concurrently and counts their attempts.
const crowdPage = `<!doctype html><title>crowd</title><ul id="log"></ul>
<script type="module">
import { Hawser } from "/hawser.js";
const log = (text) => document.querySelector("#log").append(Object.assign(document.createElement("li"), { textContent: text }));
window.tries = 0;
class Counted extends WebSocket { constructor(...all) { super(...all); tries++; } }
const connect = () => {
  const hw = new Hawser({ url: "ws://%s/ws/demo", WebSocket: Counted });
  hw.on("error", ({ message }) => log(message));
  return hw.connect();
};
await Promise.all(Array.from({ length: 8 }, connect));
log("all connected");
</script>`

// TestPagesLearnTheirSlot verifies that a page that is rejected by the accept rate limit
// waits for its retry time instead of retrying repeatedly.
func TestPagesLearnTheirSlot(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, func(c *config.Config) { c.Edge.AcceptRate, c.Edge.AcceptBurst = 2, 1 })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hawser.js" {
			http.ServeFile(w, r, sdk+"/dist/hawser.js")
			return
		}
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, crowdPage, n.addrs.Edge)
	}))
	defer server.Close()
	tab := b.Open("crowd", server.URL)
	tab.Wait("#log", "1013 accept_rate")
	tab.Wait("#log", "all connected")
	var tries int
	tab.evaluate("tries", &tries)
	if tries > 40 {
		t.Errorf("8 clients tried %d times, want some 17: each is told its slot", tries)
	}
}
