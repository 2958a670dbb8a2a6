package transport

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/edge/transport/internal/h3"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/proto/support/backoff"
)

// acceptBackoff is the delay after a listener has failed to accept a connection.
var acceptBackoff = backoff.Policy{First: 5 * time.Millisecond, Max: time.Second}

// goroutineEngine reads each connection on its own goroutine. It is used on systems
// without epoll, and for the connections that the epoll loops cannot serve.
type goroutineEngine struct {
	*core
	headBuffers sync.Pool  // pool of *[]byte buffers; see takeHeadBuffer
	http2       *h2.Server // nil if HTTP/2 is disabled
	http3       *h3.Server // nil if HTTP/3 is disabled

	mu       sync.Mutex
	listener net.Listener          // guarded by mu
	first    *socket               // guarded by mu; head of the linked list of open sockets
	sockets  int                   // guarded by mu; number of open sockets
	pending  map[net.Conn]struct{} // guarded by mu; sockets that have not completed their handshake
	closed   bool                  // guarded by mu

	// pausedReaders maps each *socket that is in awaitResume to the channel that wakes it.
	pausedReaders sync.Map
}

var _ Engine = (*goroutineEngine)(nil)

func newGoroutineEngine(c Config, a *admission.Admission, d Deps, g *relay.Guests) *goroutineEngine {
	common := new(core)
	common.init(c, a, d, g)
	return newGoroutineEngineOn(common)
}

// newGoroutineEngineOn returns a goroutine engine that uses an existing core.
func newGoroutineEngineOn(common *core) *goroutineEngine {
	e, c := &goroutineEngine{core: common, pending: make(map[net.Conn]struct{})}, common.config
	if h2.Offered(c.TLS) {
		e.http2 = h2.New(h2.Config{MaxHeaderBytes: c.headerLimit, HeaderTimeout: c.HeaderTimeout},
			multiplexEngine{e}, e.handler(), e.log)
	}
	if c.HTTP3 {
		e.http3 = h3.New(h3.Config{
			TLS:            c.TLS,
			HeaderTimeout:  c.HeaderTimeout,
			MaxSilence:     c.RelayStall,
			MaxHeaderBytes: c.headerLimit,
		}, multiplexEngine{e}, h2.NewHandler(multiplexEngine{e}, e.handler(), c.headerLimit), e.log)
	}
	return e
}

// takeHeadBuffer returns a buffer whose length is the current limit for a request head.
func (e *goroutineEngine) takeHeadBuffer() *[]byte {
	limit := e.config.headerLimit()
	if b, ok := e.headBuffers.Get().(*[]byte); ok && len(*b) == limit {
		return b
	}
	return new(make([]byte, limit))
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
			// In a storm, Accept never blocks. Yielding keeps the flood in the kernel's queue instead of the
			// scheduler's, where the work of established clients would wait behind it.
			runtime.Gosched()
		case e.stopping.Load() || errors.Is(err, net.ErrClosed):
			return nil
		default: // probably out of file descriptors; wait for some to be closed
			delay = acceptBackoff.Next(delay)
			e.logAcceptError(err)
			time.Sleep(delay)
		}
	}
}

// adopt implements adopter. It starts a new goroutine for the connection, because HTTP
// parsing has enlarged the caller's stack. The new goroutine's stack stays small for the
// life of the connection.
func (e *goroutineEngine) adopt(nc net.Conn, s *pendingConn) error {
	k := newSocket(e, nc, s.remote, s.Deflate)
	k.kind = s.kind
	if !e.addSocket(k) {
		return net.ErrClosed
	}
	e.attach(k, s, func(c message.Conn) { k.conn = c })
	go k.readLoop(s) // tracked by e.conns
	return nil
}

// placeConn waits for the client's first message, and then serves, relays or redirects the
// client. It reports whether ownership of nc was transferred.
func (e *goroutineEngine) placeConn(nc net.Conn, s *pendingConn, buf []byte) bool {
	s.handshakeAt = time.Now()
	nc.SetReadDeadline(s.handshakeAt.Add(e.config.PeekTimeout))
	token, first, err := e.peekFirstMessage(nc, s, buf)
	isReplay := s.Early && len(s.early) == 0
	if err != nil || isReplay {
		return false // the client disconnected, or the request was a replay of TLS early data
	}
	nc.SetReadDeadline(time.Time{})
	if first != message.FirstConnect {
		e.recorder.Placed(DecideUnusual)
		return e.adopt(nc, s) == nil
	}
	switch to, how := e.decidePlacement(s, token); how {
	case DecideRelay:
		go e.relayClient(nc, s, to) // tracked by e.conns
		return true
	case DecideRedirect:
		e.sendFinal(nc, redirectFrames(s, to))
		return false
	}
	return e.adopt(nc, s) == nil
}

// peekFirstMessage reads until it can classify the first message or PeekTimeout expires. It
// stores all bytes that it has read in s.early.
func (e *goroutineEngine) peekFirstMessage(
	nc net.Conn,
	s *pendingConn,
	buf []byte,
) (token string, first message.First, err error) {
	p := message.NewPeek(e.config.frameLimits(s.Deflate))
	b := s.early
	for {
		token, first = p.Feed(b, s.Protocol, e.assemblers)
		s.early, s.first = p.Seen, p.Decoded
		if first != message.FirstPartial {
			return token, first, nil
		}
		n, err := nc.Read(buf)
		b = buf[:n]
		if n > 0 {
			continue
		}
		if isTimeout(err) {
			return "", message.FirstOther, nil
		}
		return "", message.FirstPartial, err
	}
}

// addSocket adds k to the list of open sockets. It returns false if the engine is closed.
func (e *goroutineEngine) addSocket(k *socket) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return false
	}
	k.next = e.first
	if k.next != nil {
		k.next.prev = k
	}
	e.first = k
	e.sockets++
	e.kinds[k.kind].Add(1)
	return true
}

// goroutineCount returns the number of goroutines that the engine is using, excluding temporary
// writers.
func (e *goroutineEngine) goroutineCount() int {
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

// removeSocket removes a closed socket from the list and frees its admission slot.
func (e *goroutineEngine) removeSocket(k *socket) {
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
	e.kinds[k.kind].Add(-1)
	e.mu.Unlock()
	e.releaseSlot(k.remote)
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
	e.closeSockets()
	return e.awaitShutdown(ctx, e.closeMultiplexers)
}

// closeSockets closes the listener and all sockets. It does not wait for their goroutines.
func (e *goroutineEngine) closeSockets() {
	e.Stop()
	e.web.Close()
	e.relays.Close()
	e.mu.Lock()
	e.closed = true
	for k := e.first; k != nil; k = k.next {
		k.abort()
	}
	for nc := range e.pending {
		nc.Close()
	}
	e.mu.Unlock()
}

// closeMultiplexers closes the HTTP/2 and HTTP/3 servers and waits for them.
func (e *goroutineEngine) closeMultiplexers() {
	if e.http2 != nil {
		e.http2.Close()
	}
	if e.http3 != nil {
		e.http3.Close()
	}
}
