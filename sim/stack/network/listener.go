package network

import (
	"net"
	"sync"
	"time"
)

// defaultBacklog is the accept queue limit. It matches net.core.somaxconn on Linux.
const defaultBacklog = 4096

// Listener accepts connections on one port of a host.
type Listener struct {
	// Immutable.
	network *Network
	process *Process
	addr    *net.TCPAddr

	mu       sync.Mutex // never held while blocking
	accepter waiter
	backlog  int
	blocking bool
	closed   bool
	queue    []pendingConn // guarded by mu; connections waiting to be accepted, up to the backlog limit
}

// pendingConn is a connection in the accept queue, together with the earliest time that it
// can be accepted.
type pendingConn struct {
	conn *Conn
	at   int64
}

var _ net.Listener = (*Listener)(nil)

// Accept implements net.Listener. The returned connection is a *Conn.
func (l *Listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepter.enter(&l.mu)
	defer l.accepter.leave()
	for {
		now := l.network.now()
		at := l.acceptWakeTime()
		switch {
		case l.closed:
			return nil, l.opError("accept", net.ErrClosed)
		case at <= now:
			c := l.queue[0].conn
			l.queue = l.queue[1:]
			return c, nil
		}
		l.accepter.sleep(&l.mu, now, at)
	}
}

// acceptWakeTime returns the wakeup time for a blocked Accept.
func (l *Listener) acceptWakeTime() int64 {
	switch {
	case l.closed:
		return 0
	case l.process.host.paused.Load(), len(l.queue) == 0:
		return never
	}
	return l.queue[0].at
}

// offer adds a new connection to the accept queue. It returns false if the queue is full.
func (l *Listener) offer(c *Conn, now, at int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) >= l.backlog {
		return false
	}
	c.blocking = l.blocking
	l.queue = append(l.queue, pendingConn{c, at})
	l.wake(now)
	return true
}

func (l *Listener) wake(now int64) {
	if l.accepter.asleep {
		l.accepter.set(now, l.acceptWakeTime())
	}
}

// Close implements net.Listener. Connections that were not accepted are reset.
func (l *Listener) Close() error {
	n := l.network
	n.mu.Lock()
	if p := l.process; p.host.listeners[l.addr.Port] == l {
		delete(p.host.listeners, l.addr.Port)
	}
	left, open := l.stop(n.now())
	n.mu.Unlock()
	if !open {
		return l.opError("close", net.ErrClosed)
	}
	for _, k := range left {
		k.conn.SetLinger(0)
		k.conn.Close()
	}
	return nil
}

// stop closes the listener and wakes any blocked Accept call. It returns the connections
// that were not accepted, and reports whether the listener was still open.
func (l *Listener) stop(now int64) (left []pendingConn, open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, false
	}
	left, l.queue, l.closed = l.queue, nil, true
	l.wake(now)
	return left, true
}

// Addr implements net.Listener. The result is a *net.TCPAddr with the host's IP address.
func (l *Listener) Addr() net.Addr { return l.addr }

// SetBlocking applies Conn.SetBlocking to all connections that the listener receives from
// now on.
func (l *Listener) SetBlocking(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocking = on
}

// SetBacklog sets the size of the accept queue. The default is 4096. When the queue is
// full, dials do not receive a response and are retried after 1 s, 3 s, 7 s and so on.
func (l *Listener) SetBacklog(conns int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.backlog = conns
}

// SetDeadline does nothing.
func (l *Listener) SetDeadline(time.Time) error { return nil }

func (l *Listener) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: l.addr, Err: err}
}
