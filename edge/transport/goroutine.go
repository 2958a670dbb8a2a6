package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/edge/transport/internal/h3"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
)

// goroutineEngine reads each connection on a goroutine of its own. It is the
// engine for TLS in process and for systems without epoll.
type goroutineEngine struct {
	core
	heads sync.Pool  // *[]byte of MaxHeaderBytes
	http2 *h2.Server // nil: clients cannot choose HTTP/2
	http3 *h3.Server // nil: there is no HTTP/3

	mu       sync.Mutex
	listener net.Listener          // guarded by mu
	first    *socket               // guarded by mu; list of all sockets
	sockets  int                   // guarded by mu; in it
	pending  map[net.Conn]struct{} // guarded by mu; in their handshake
	closed   bool                  // guarded by mu
}

var _ Engine = (*goroutineEngine)(nil)

func newGoroutineEngine(c Config, a *admission.Admission, d Deps, g *relay.Guests) *goroutineEngine {
	e := &goroutineEngine{pending: make(map[net.Conn]struct{})}
	e.init(c, a, d, g)
	e.heads.New = func() any { b := make([]byte, c.MaxHeaderBytes); return &b }
	if h2.Offered(c.TLS) {
		e.http2 = h2.New(h2.Config{MaxHeaderBytes: c.MaxHeaderBytes, HeaderTimeout: c.HeaderTimeout}, streams{e}, e.handler(), d.Logger)
	}
	if c.HTTP3 {
		e.http3 = h3.New(h3.Config{TLS: c.TLS, Handshake: c.HeaderTimeout, Silence: c.RelayStall, MaxHeaderBytes: c.MaxHeaderBytes},
			streams{e}, h2.NewHandler(streams{e}, e.handler(), c.MaxHeaderBytes), d.Logger)
	}
	return e
}

// Name implements Engine.
func (e *goroutineEngine) Name() string { return "goroutine" }

// Serve implements Engine.
func (e *goroutineEngine) Serve(ln net.Listener) error {
	e.mu.Lock()
	e.listener = ln
	e.mu.Unlock()
	if e.stopping.Load() {
		ln.Close()
	}
	var delay time.Duration
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			delay = 0
			e.accept(nc)
		case e.stopping.Load() || errors.Is(err, net.ErrClosed):
			return nil
		default: // out of descriptors, most likely: those in use must end first
			delay = min(max(2*delay, 5*time.Millisecond), time.Second)
			e.acceptFailed(err)
			time.Sleep(delay)
		}
	}
}

// adopt implements adopter. The connection gets a fresh goroutine: parsing
// HTTP has grown this one's stack, and the new one keeps its small stack for
// as long as the client stays.
func (e *goroutineEngine) adopt(nc net.Conn, s *pendingConn) error {
	k := newSocket(e, nc, s.remote, s.Deflate)
	if !e.remember(k) {
		return net.ErrClosed
	}
	e.attach(k, s, func(c message.Conn) { k.conn = c })
	go k.readLoop(s) // joined by conns
	return nil
}

// settleHome waits for the client's first message and lets the connection
// begin where its session lives. It reports whether the connection goes on.
func (e *goroutineEngine) settleHome(nc net.Conn, s *pendingConn, buf []byte) bool {
	s.shaken = time.Now()
	nc.SetReadDeadline(s.shaken.Add(e.config.PeekTimeout))
	token, first, err := e.peekFrom(nc, s, buf)
	if err != nil || s.Early && len(s.early) == 0 {
		return false // it has gone, or was never there
	}
	nc.SetReadDeadline(time.Time{})
	if first != message.FirstConnect {
		e.recorder.Placed(DecideUnusual)
		return e.adopt(nc, s) == nil
	}
	switch to, how := e.place(s, token); how {
	case DecideRelay:
		go e.relayClient(nc, s, to) // joined by conns
		return true
	case DecideRedirect:
		e.sayLast(nc, redirection(s, to))
		return false
	}
	return e.adopt(nc, s) == nil
}

// peekFrom reads until the first message is whole, PeekTimeout is over or it
// turns out to be something else. What it has read is s.early then.
func (e *goroutineEngine) peekFrom(nc net.Conn, s *pendingConn, buf []byte) (token string, first message.First, err error) {
	p := message.NewPeek(e.config.frameLimits(s.Deflate))
	b := s.early
	for {
		token, first = p.Take(b, s.Protocol, e.inflows)
		if s.early, s.first = p.Seen, p.Decoded; first != message.FirstPartial {
			return token, first, nil
		}
		n, err := nc.Read(buf)
		if b = buf[:n]; n > 0 {
			continue
		}
		if isTimeout(err) {
			return "", message.FirstOther, nil
		}
		return "", message.FirstPartial, err
	}
}

// remember reports false when the engine has cut what it remembered.
func (e *goroutineEngine) remember(k *socket) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return false
	}
	if k.next = e.first; k.next != nil {
		k.next.prev = k
	}
	e.first = k
	e.sockets++
	return true
}

// goroutines is how many the engine needs now, but for those that write.
func (e *goroutineEngine) goroutines() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	n := e.sockets + len(e.pending)
	if e.http2 != nil {
		n += e.http2.Goroutines()
	}
	if e.http3 != nil {
		n += e.http3.Goroutines()
	}
	return n
}

// forget counts a socket out that has ended.
func (e *goroutineEngine) forget(k *socket) {
	e.mu.Lock()
	if k.prev != nil {
		k.prev.next = k.next
	} else {
		e.first = k.next
	}
	if k.next != nil {
		k.next.prev = k.prev
	}
	e.sockets--
	e.mu.Unlock()
	e.leave(k.remote)
}

// Stop implements Engine.
func (e *goroutineEngine) Stop() {
	e.stopping.Store(true)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.listener != nil {
		e.listener.Close()
	}
}

// Close implements Engine.
func (e *goroutineEngine) Close(ctx context.Context) error {
	e.Stop()
	e.web.close()
	e.relays.Close()
	e.mu.Lock()
	e.closed = true
	for k := e.first; k != nil; k = k.next {
		k.cut()
	}
	for nc := range e.pending {
		nc.Close()
	}
	e.mu.Unlock()
	return e.await(ctx, func() {
		if e.http2 != nil {
			e.http2.Close()
		}
		if e.http3 != nil {
			e.http3.Close()
		}
	})
}
