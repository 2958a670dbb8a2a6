//go:build slow

package browser

import (
	"context"
	"net"
	"sync"
	"testing"
)

// outage is one user's network. During an outage, it drops all data without closing connections,
// so that the client must notice the silence.
type outage struct {
	t       *testing.T
	workers sync.WaitGroup

	mu     sync.Mutex
	broken chan struct{} // nil unless there is an outage; closed by end
}

func newOutage(t *testing.T) *outage {
	o := &outage{t: t}
	t.Cleanup(o.workers.Wait)
	return o
}

func (o *outage) begin() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.broken = make(chan struct{})
}

// end closes the connections that have lost data, and lets new connections work.
func (o *outage) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	close(o.broken)
	o.broken = nil
}

// forward returns an address that leads to target until the test ends.
func (o *outage) forward(target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		o.t.Fatal(err)
	}
	context.AfterFunc(o.t.Context(), func() { listener.Close() })
	o.workers.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			o.workers.Go(func() { o.copy(client, server) })
			o.workers.Go(func() { o.copy(server, client) })
		}
	})
	return listener.Addr().String()
}

func (o *outage) copy(to, from net.Conn) {
	defer to.Close()
	defer context.AfterFunc(o.t.Context(), func() { to.Close(); from.Close() })()
	for buf := make([]byte, 32<<10); ; {
		n, err := from.Read(buf)
		o.mu.Lock()
		broken := o.broken
		o.mu.Unlock()
		if broken != nil {
			select {
			case <-broken:
			case <-o.t.Context().Done():
			}
			return
		}
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}
