//go:build slow

package transport

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// TestProxyProtocol verifies that limits apply to the clients behind a trusted load
// balancer, not to the load balancer itself. A PROXY header from an untrusted address is
// rejected.
func TestProxyProtocol(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		request := strings.ReplaceAll("GET /ws/demo HTTP/1.1\n"+upgradeHead+
			"Sec-WebSocket-Protocol: hawser.v1.json\n\n",
			"\n", "\r\n")
		ask := func(t *testing.T, r *rig, prefix []byte) (*http.Response, net.Conn) {
			conn, err := net.Dial("tcp", r.addr)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			conn.SetDeadline(time.Now().Add(patience))
			for i := range prefix { // write one byte at a time, because a header may be split anywhere
				conn.Write(prefix[i : i+1])
			}
			fmt.Fprint(conn, request)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			return resp, conn
		}
		trusted := func(c *Config) {
			c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			c.Limits.MaxConnsPerIP = 1
			c.CloseTimeout = 200 * time.Millisecond // time until a refused client is disconnected
		}
		t.Run("trusted", func(t *testing.T) {
			r := newRig(t, engine, rigOptions{edge: trusted})
			if resp, _ := ask(t, r, proxyV4); resp.StatusCode != 101 {
				t.Errorf("first client: got %s", resp.Status)
			}
			if resp, _ := ask(t, r, proxyV4); resp.StatusCode != http.StatusTooManyRequests {
				t.Errorf("same client: got %s, want 429", resp.Status)
			}
			other := append([]byte(nil), proxyV4...)
			other[16] = 204
			resp, conn := ask(t, r, other)
			if resp.StatusCode != 101 {
				t.Errorf("another client: got %s", resp.Status)
			}
			conn.Close()
			r.until("the other client is counted out", func() bool { return r.server.Sockets() == 1 })
			if resp, _ := ask(t, r, other); resp.StatusCode != 101 {
				t.Errorf("the other client again: got %s", resp.Status)
			}
			if resp, _ := ask(t, r, nil); resp.StatusCode != http.StatusBadRequest {
				t.Errorf("without a header: got %s, want 400", resp.Status)
			}
		})
		t.Run("not trusted", func(t *testing.T) {
			r := newRig(t, engine, rigOptions{})
			resp, _ := ask(t, r, proxyV4)
			if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusBadRequest {
				t.Errorf("got %s %s, want 400", resp.Status, body)
			}
		})
	})
}
