//go:build slow

package browser

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"hawser/cluster/peer/peertest"
	"hawser/edge/node/config"
)

// counter forwards TCP connections to a node and counts them.
type counter struct {
	net.Listener
	conns atomic.Int64
}

func countConns(t *testing.T, to string) *counter {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &counter{Listener: l}
	t.Cleanup(func() { l.Close() })
	go func() { // runs until l is closed
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			c.conns.Add(1)
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			for _, way := range [][2]net.Conn{{client, server}, {server, client}} {
				go func() { // runs until either side closes
					io.Copy(way[0], way[1])
					way[0].Close()
					way[1].Close()
				}()
			}
		}
	}()
	return c
}

// openSockets is a script that opens WebSockets and waits for a response on each.
const openSockets = `Promise.all(Array.from({ length: 100 }, () => new Promise((done, failed) => {
  const ws = new WebSocket("wss://" + location.host + "/ws/demo", "hawser.v1.json");
  ws.onopen = () => ws.send('{"id":1,"connect":{}}');
  ws.onmessage = () => done(ws);
  ws.onclose = ws.onerror = (e) => failed(new Error(e.type + " " + e.code + " " + e.reason));
}))).then((all) => { window.all = all; return all.length; })`

// closeSockets is a script that closes the WebSockets and returns their close codes.
const closeSockets = `Promise.all(all.map((ws) => new Promise((done) => { ws.onclose = (e) => done(e.code + " " + e.wasClean); ws.close(1000); })))
  .then((codes) => [...new Set(codes)].join())`

// TestHTTP2 verifies that Chromium opens 100 WebSockets over the same HTTP/2 connection
// that loaded the page.
func TestHTTP2(t *testing.T) {
	t.Parallel()
	files := peertest.NewCA(t).Files(t, "edge")
	b, n := newBrowser(t), startNode(t, func(c *config.Config) {
		c.Edge.TLSCertFile, c.Edge.TLSKeyFile, c.Edge.HTTP2 = files.Cert, files.Key, "on"
	})
	front := countConns(t, n.addrs.Edge)
	tab := b.Open("many", "https://"+front.Addr().String()+"/hawser.js")
	before := front.conns.Load()
	var opened int
	tab.evaluate(openSockets, &opened)
	if opened != 100 {
		t.Errorf("got %d WebSockets, want 100", opened)
	}
	if more := front.conns.Load() - before; more != 0 {
		t.Errorf("got %d more connections for them, want none", more)
	}
	var ends string
	tab.evaluate(closeSockets, &ends)
	if ends != "1000 true" {
		t.Errorf("they ended with %s, want 1000", ends)
	}
	t.Logf("%d connections in all", front.conns.Load())
}
