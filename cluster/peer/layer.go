package peer

import (
	"context"
	"net"
	"sync"
	"time"
)

// Layer is a listener and dialer for one protocol of a Port. It resembles raft.StreamLayer,
// except that Dial takes a node ID and an address. A Layer is safe for concurrent use.
type Layer struct {
	// These fields do not change after newLayer returns.
	port     *Port
	protocol string
	slots    chan struct{} // semaphore with one slot per queued connection; never closed
	queue    chan *Conn    // sends never block, because each sender holds a slot; never closed
	done     chan struct{} // closed by Close

	mu     sync.Mutex
	closed bool // guarded by mu
}

var _ net.Listener = (*Layer)(nil)

func newLayer(p *Port, protocol string) *Layer {
	return &Layer{port: p, protocol: protocol, slots: make(chan struct{}, p.config.MaxWaiting),
		queue: make(chan *Conn, p.config.MaxWaiting), done: make(chan struct{})}
}

// Accept waits for the next connection and returns it as a *Conn. After Close, it returns
// net.ErrClosed.
func (l *Layer) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		l.unreserve()
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Addr returns the address of the Port.
func (l *Layer) Addr() net.Addr { return l.port.listener.Addr() }

// Close unblocks Accept, closes the queued connections and rejects new connections. Other
// layers are not affected.
func (l *Layer) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	close(l.done)
	for {
		select {
		case c := <-l.queue:
			c.Close()
		default:
			return nil
		}
	}
}

// Dial connects to a node at the given address and returns a *Conn once the handshake is
// complete. If the node rejects the connection, the error is a *RefusedError.
func (l *Layer) Dial(node, addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return l.DialContext(ctx, node, addr)
}

// DialContext is like Dial but uses a context. Canceling ctx does not affect an established
// connection.
func (l *Layer) DialContext(ctx context.Context, node, addr string) (net.Conn, error) {
	if l.isClosed() {
		return nil, net.ErrClosed
	}
	c, err := l.port.open(ctx, node, addr, l.protocol)
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (l *Layer) isClosed() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// reserve claims a slot in the queue of connections waiting for Accept. It returns false if
// the queue is full.
func (l *Layer) reserve() bool {
	select {
	case l.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

func (l *Layer) unreserve() { <-l.slots }

// enqueueConn queues a connection. The caller must have reserved a slot for it.
func (l *Layer) enqueueConn(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		c.Close()
		return
	}
	l.queue <- c
}
