package transport

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"time"
)

// TestUnusedSocketIsNoRefusal verifies that a socket that closes without sending anything
// is not counted as a refusal. TCP health checks and port probes behave this way.
func TestUnusedSocketIsNoRefusal(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		for _, proxies := range [][]netip.Prefix{nil, {netip.MustParsePrefix("127.0.0.0/8")}} {
			r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.ProxyFrom = proxies }})
			conn, err := net.Dial("tcp", r.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(patience))
			conn.(*net.TCPConn).CloseWrite()
			if response, err := io.ReadAll(conn); len(response) > 0 || err != nil {
				t.Errorf("got %q and %v, want the connection to be closed", response, err)
			}
			r.counts.with(func() {
				if len(r.counts.refused) > 0 {
					t.Errorf("PROXY from %v: got refusals %v", proxies, r.counts.refused)
				}
			})
			if n := r.server.AcceptOverflows()(); n != 0 {
				t.Errorf("got %d overflows of the accept queue", n)
			}
		}
	})
}
