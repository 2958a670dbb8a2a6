//go:build slow

package handover

import (
	"crypto/tls"
	"testing"
	"time"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// dial opens a socket for a test that uses the client on its own goroutine.
func (n *node) dial(t *testing.T, config *tls.Config) *harness.PlainClient {
	t.Helper()
	c, err := harness.DialPlain(n.Edge, config)
	must(t, err)
	t.Cleanup(func() { c.Wire.Close() })
	must(t, c.Wire.SetDeadline(time.Now().Add(4*testkit.Patience)))
	return c
}

// open is like dial, but also completes the WebSocket handshake.
func (n *node) open(t *testing.T, headers string) *harness.PlainClient {
	t.Helper()
	c := n.dial(t, n.tls)
	must(t, c.FinishHandshake(wsclient.Handshake(n.Edge, headers)))
	return c
}

// connect is like open, but also opens a session.
func (n *node) connect(t *testing.T) *harness.PlainClient {
	t.Helper()
	c := n.open(t, "")
	c.MustCall(t, `"connect":{}`)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
