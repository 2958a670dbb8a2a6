package proxy

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
)

// stream is one connection that the Network proxies. The "near" field is the socket that
// faces the dialing endpoint. The run method starts a reader and a writer goroutine for
// each direction and waits for them to exit.
type stream struct {
	// Immutable after newStream.
	network *Network
	near    net.Conn
	sender  func(net.Conn) (from string, read []byte, err error) // nil if the sending endpoint is already known

	// Guarded by Network.mu.
	from, to string

	gone   atomic.Int32  // number of directions whose reader has finished
	over   chan struct{} // closed when the reader goroutines of both directions have finished
	silent chan struct{} // closed when the connection is dropped with the Silent option
	done   chan struct{} // closed when the connection is dropped with any option except Silent
	once   sync.Once     // ensures that stream.done is closed only once
	hush   sync.Once     // ensures that stream.silent is closed only once

	mu  sync.Mutex
	far net.Conn // guarded by mu; socket to the destination, or nil until it has been dialed
}

func newStream(n *Network, from, to string, near net.Conn) *stream {
	return &stream{network: n, near: near, from: from, to: to,
		over: make(chan struct{}), silent: make(chan struct{}), done: make(chan struct{})}
}

// drop closes both sides of the proxied connection. If the argument is Silent, it stops
// traffic but leaves the sockets open. Repeated calls have no effect.
func (s *stream) drop(how Ending) {
	if how == Silent {
		s.hush.Do(func() { close(s.silent) })
		return
	}
	s.once.Do(func() {
		close(s.done)
		s.mu.Lock()
		defer s.mu.Unlock()
		closeConn(s.near, how)
		if s.far != nil {
			closeConn(s.far, how)
		}
	})
}

func closeConn(c net.Conn, how Ending) {
	if tcp, isTCP := c.(*net.TCPConn); isTCP && how == Reset {
		_ = tcp.SetLinger(0) // fails if the connection is already closed
	}
	_ = c.Close() // the connection may already be closed
}

// setFar stores the socket that leads to the destination. If the proxied connection has
// already ended, setFar resets the socket and returns false.
func (s *stream) setFar(far net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.done:
		closeConn(far, Reset)
		return false
	default:
		s.far = far
		return true
	}
}

// run forwards data until both sides have closed or the connection is dropped.
func (s *stream) run(dial func(context.Context) (net.Conn, error)) {
	defer s.drop(Reset)
	var first []byte
	if s.sender != nil {
		from, read, err := s.sender(s.near)
		if err != nil {
			return // the sender could not be identified
		}
		s.network.mu.Lock()
		s.from, first = from, read
		s.network.mu.Unlock()
	}
	there, back := newWay(s, s.from, s.to), newWay(s, s.to, s.from)
	var group sync.WaitGroup
	defer group.Wait()
	defer s.drop(Reset) // runs before group.Wait, to unblock the goroutines
	if len(first) > 0 {
		there.chunks <- chunk{data: first} // the channel is empty, so this cannot block
	}
	group.Go(func() { there.read(s.near) })
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	group.Go(func() { // cancel the dial if the client disconnects
		select {
		case <-there.ended:
		case <-s.done:
		case <-ctx.Done():
			return
		}
		cancel()
	})
	far, err := dial(ctx)
	if err != nil || !s.setFar(far) {
		return
	}
	cancel()
	group.Go(func() { back.read(far) })
	var writers sync.WaitGroup
	writers.Go(func() { there.write(far) })
	writers.Go(func() { back.write(s.near) })
	writers.Wait()
	s.drop(Finish) // close with a FIN, because a reset could discard data that is still in flight
}
