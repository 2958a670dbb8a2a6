package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"hawser/actors"
	"hawser/actors/mailbox"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/edge/transport/sse"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// Engine accepts client sockets and performs their I/O. goroutineEngine uses a goroutine
// per connection, and pollEngine uses epoll loops. tlsPollEngine combines the two for TLS.
type Engine interface {
	// Name returns the engine's name as used by the edge.engine setting.
	Name() string
	// Serve accepts connections from ln until Stop is called, and then returns nil.
	Serve(ln net.Listener) error
	// Stop closes the listener. Established connections stay open.
	Stop()
	// Close closes all connections immediately. It waits for the engine's goroutines to
	// exit, or until ctx is done.
	Close(ctx context.Context) error
	adopter
}

// adopter is the part of an Engine that serves connections accepted elsewhere.
type adopter interface {
	// adopt starts serving an admitted connection that has completed its handshake. On
	// success, the engine owns nc. The call fails if the engine is closing.
	adopt(nc net.Conn, s *pendingConn) error
	releaseSlot(remote netip.Addr)
	sharedCore() *core
}

// Sessions receives connections that have completed their handshake. A node uses the
// implementation returned by Actors. The conformance tests use an echo server.
type Sessions interface {
	// Attach creates the Conn for a connection. It must call the bind callback before it
	// returns and before any other code can use the Transport.
	Attach(p actors.AttachParams, bind func(message.Conn))
}

// Actors returns a Sessions that attaches connections to system.
func Actors(system *actors.System) Sessions { return actorSessions{system} }

type actorSessions struct{ system *actors.System }

// Attach implements Sessions.
func (s actorSessions) Attach(p actors.AttachParams, bind func(message.Conn)) {
	p.Bind = func(c *actors.Conn) { bind(c) }
	s.system.Attach(p)
}

// Recorder collects transport metrics. Package edge/observe/metrics provides the
// implementation. Its methods must be cheap, safe for concurrent use, and non-blocking.
type Recorder interface {
	admission.Recorder
	sse.Recorder
	tcp.Recorder
	// Secured records a TLS handshake that this node completed.
	Secured(resumed bool)
	// Handshake records a completed WebSocket handshake. The duration is measured from the
	// time the socket was accepted. The boolean argument is true if the request arrived as
	// TLS early data.
	Handshake(took time.Duration, early bool)
	// Read records the size of one data frame received from a client.
	Read(bytes int)
	// Placed records one placement decision.
	Placed(how Decision)
	// RelayOpened and RelayClosed record the start and end of a relayed connection. For
	// each RelaySide, the number of open relays is the number of RelayOpened calls minus
	// the number of RelayClosed calls.
	RelayOpened(side RelaySide)
	RelayClosed(side RelaySide)
	// Relayed counts the bytes that the entry node forwards in either direction.
	Relayed(bytes int)
}

// core holds the state and logic that both engines share.
type core struct {
	// Immutable after init.
	config     Config
	admission  *admission.Admission
	sessions   Sessions
	recorder   Recorder
	log        *slog.Logger
	ready      func() error
	web        *h2.HTTPServers
	events     *sse.Server // set before Serve
	assemblers *message.Assemblers
	placer     Placer // nil if all sessions are local
	guests     *relay.Guests
	relays     *relay.Entry
	relayHome  *relay.Home  // set before Serve
	handover   *tlsHandover // set before Serve; nil unless the poll engine serves TLS

	conns    sync.WaitGroup // counts open sockets, including those still in the handshake
	stopping atomic.Bool

	kinds          [kindCount]atomic.Int64 // open connections
	streamRequests atomic.Int64            // sockets on which net/http serves an event stream or its commands
	acceptPaused   atomic.Bool             // set by Carrier.PauseAccepting
	writesPaused   atomic.Bool             // set once the state of the sockets has been exported

	acceptErrorLog rate.Sometimes // rate limiter for logAcceptError
	panicLog       rate.Sometimes // rate limiter for logPanic
}

func (e *core) init(c Config, a *admission.Admission, d Deps, g *relay.Guests) {
	e.config, e.admission, e.sessions, e.recorder = c, a, d.Sessions, d.Recorder
	e.log, e.ready = d.Logger, d.Ready
	e.placer, e.guests = d.Placer, g
	e.acceptErrorLog.Interval, e.panicLog.Interval = 10*time.Second, time.Second
	e.relays = relay.NewEntry(c.relayConfig(), relay.EntryDeps{Dialer: d.Relay, Recorder: relayRecorder{d.Recorder}, Logger: d.Logger, Release: e.releaseSlot})
	e.web = newWebServer(e.handler(), a, c.headerLimit, d.Logger)
	e.assemblers = message.NewAssemblers(c.Compression || c.InheritsCompression)
}

// acquireSlot applies the admission limits to a new socket. If ok is false, the caller must
// refuse the socket immediately. Otherwise, the caller must free the slot when the socket
// closes. Use e.releaseSlot if in.Counted is true, and e.releaseRefusedSlot if it is false.
func (e *core) acquireSlot(from netip.Addr, descriptor int) (in admission.Entry, ok bool) {
	if in, ok = e.admission.Enter(from, descriptor); ok {
		e.conns.Add(1)
	}
	return in, ok
}

// route parses and classifies the head of an HTTP request. It returns a refusal if the
// request is rejected or redirected.
func (e *core) route(head []byte, in *admission.Entry) (admission.Request, *admission.Refusal) {
	req, refusal := e.admission.Route(head, in)
	switch {
	case refusal != nil:
	case req.Fallback && e.config.Fallback == nil && e.placer == nil && !strings.HasPrefix(req.HTTP.URL.Path, admission.WebSocketPath):
		refusal = admission.RefuseNotFound
	case !req.Fallback && !req.Health:
		refusal = e.redirectHandshake(&req)
	}
	return req, refusal
}

// negotiate determines whether the connection uses compression, and selects the headers to
// pass to the backend.
func (e *core) negotiate(r *admission.Request) {
	r.Deflate = e.config.Compression && r.Protocol != codec.Typed && message.OffersDeflate(r.HTTP.Header)
	if forHook := admission.SelectHeaders(r.HTTP, e.admission.PassHeaders(r.Tenant)); r.Header == nil {
		r.Header = forHook
	} else { // the dialect has selected headers too
		maps.Copy(r.Header, forHook)
	}
}

// upgrade negotiates the connection's options and returns the 101 response.
func (e *core) upgrade(r *admission.Request) []byte {
	e.negotiate(r)
	return r.Accept()
}

// healthRefusal returns the refusal to send for /ws/health, or nil if the node is healthy.
func (e *core) healthRefusal() *admission.Refusal {
	switch err := e.ready(); {
	case err == nil:
		return nil
	case errors.Is(err, admission.RefuseSaturated):
		return admission.RefuseSaturated
	}
	return admission.RefuseNotReady
}

// healthResponse returns the complete response to a WebSocket health check, or a refusal if
// the node is unhealthy.
func (e *core) healthResponse(r *http.Request) ([]byte, *admission.Refusal) {
	if refusal := e.healthRefusal(); refusal != nil {
		return nil, refusal
	}
	health := admission.Request{HTTP: r, Health: true}
	return appendHealthy(health.Accept()), nil
}

// appendHealthy appends the frames of a successful health check: the text "OK" and a close
// frame.
func appendHealthy(b []byte) []byte {
	return frame.AppendClose(frame.Append(b, frame.Text, []byte("OK")), cause.ClientClosed, "")
}

// sharedCore implements adopter.
func (e *core) sharedCore() *core { return e }

// releaseSlot frees the admission slot of a closed socket.
func (e *core) releaseSlot(remote netip.Addr) {
	e.admission.Leave(remote)
	e.conns.Done()
}

// releaseRefusedSlot is like releaseSlot, but for a refused socket that was held open only
// so that a response could be sent.
func (e *core) releaseRefusedSlot() {
	e.admission.Release()
	e.conns.Done()
}

// awaitShutdown calls the stop callback, waits for all connections to end, and then frees
// their shared resources. It returns an error if ctx is done before the connections have
// ended.
func (e *core) awaitShutdown(ctx context.Context, stop func()) error {
	done := make(chan struct{}) // closed when the shutdown is complete
	go func() {
		stop()
		e.conns.Wait()
		e.relays.Wait()
		e.assemblers.Close()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("transport: %d connections were still open at shutdown: %w", e.admission.Count(), context.Cause(ctx))
	}
}

// logAcceptError logs a failed accept, which usually means that the process is out of file
// descriptors or memory. Such errors repeat many times per second, so at most one is logged
// every 10 seconds.
func (e *core) logAcceptError(err error) {
	e.acceptErrorLog.Do(func() {
		e.log.Warn("accept failed; if the process has run out of file descriptors, raise its open file limit", "err", err)
	})
}

// logPanic logs a recovered panic and its stack. It logs at most once per second, so a
// client that repeatedly triggers a bug cannot fill the disk.
func (e *core) logPanic(reason any) {
	e.panicLog.Do(func() {
		e.log.Error("panic while serving a connection; closing the connection", "err", reason, "stack", mailbox.PanicStack())
	})
}
