//go:build slow

package browser

import (
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"hawser/cluster/peer/peertest"
	"hawser/edge/node/config"
)

// sendLong is a script that sends a command of several TLS records on each WebSocket, and counts the
// responses.
const sendLong = `Promise.all(all.map((ws) => new Promise((done, failed) => {
  ws.onmessage = (e) => done(e.data);
  ws.onclose = (e) => failed(new Error("closed with " + e.code));
  ws.send('{"id":2,' + " ".repeat(40000) + '"ping":{}}');
}))).then((responses) => responses.filter((r) => r.includes("pong")).length)`

// TestTLS verifies that the poll engine serves Chromium's WebSockets over TLS without goroutines.
func TestTLS(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this system has no poll engine")
	}
	t.Parallel()
	files := peertest.NewCA(t).Files(t, "edge")
	b := newBrowser(t)
	n := startNode(t, func(c *config.Config) { c.Edge.TLSCertFile, c.Edge.TLSKeyFile = files.Cert, files.Key })
	tab := b.Open("tls", "https://"+n.addrs.Edge+"/hawser.js")
	var opened, answered int
	tab.evaluate(strings.Replace(openSockets, "length: 100", "length: 5", 1), &opened)
	tab.evaluate(sendLong, &answered)
	if opened != 5 || answered != 5 {
		t.Errorf("got %d WebSockets and %d responses, want 5 of each", opened, answered)
	}
	response, err := http.Get("http://" + n.addrs.Admin + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	const want = "\nhawser_edge_tls_polled_connections 5\n"
	if metrics, _ := io.ReadAll(response.Body); !strings.Contains(string(metrics), want) {
		t.Errorf("the metrics do not contain %q", want)
	}
	var ends string
	tab.evaluate(closeSockets, &ends)
	if ends != "1000 true" {
		t.Errorf("the WebSockets ended with %s, want a clean close with code 1000", ends)
	}
}
