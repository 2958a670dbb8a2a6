//go:build slow

package webhook

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// silenceable is a listener whose existing connections can be made to drop all data, as
// they do after a NAT gateway has lost its state. New connections work.
type silenceable struct {
	net.Listener
	era atomic.Int32
}

type silenceableConn struct {
	net.Conn
	listener *silenceable
	era      int32
}

func (l *silenceable) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &silenceableConn{c, l, l.era.Load()}, nil
}

func (c *silenceableConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || c.era == c.listener.era.Load() {
			return n, err
		}
	}
}

// TestSilentConnection verifies that an HTTP/2 connection that has gone silent is replaced
// after a timeout.
func TestSilentConnection(t *testing.T) {
	t.Parallel()
	w, x := newWorld(), newTarget(t)
	server := httptest.NewUnstartedServer(x)
	listener := &silenceable{Listener: server.Listener}
	server.Listener, server.EnableHTTP2 = listener, true
	server.StartTLS()
	t.Cleanup(server.Close)
	x.URL, x.Timeout, w.tls = server.URL, time.Second, server.Client().Transport.(*http.Transport).TLSClientConfig
	x.reply(func(_ http.ResponseWriter, r *http.Request, _ []message) bool {
		if r.ProtoMajor != 2 {
			t.Errorf("got %s, want HTTP/2", r.Proto)
		}
		return true
	})
	n := w.begin(t, x.Receiver)
	w.write("node-1", opened("s", 1, 1, ""))
	await(t, "the first event is delivered", func() bool { return n.Stats().Sent == 1 })
	listener.era.Add(1)
	w.write("node-1", closed("s", 1, 1, 1000))
	x.await(t, 2)
}
