package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/actors/mailbox"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/edge/transport/sse"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// Engine accepts sockets and moves their bytes. There are two kinds: one
// goroutine per connection (goroutineEngine), and epoll loops.
type Engine interface {
	// Name is what edge.engine calls it.
	Name() string
	// Serve accepts from ln until Stop; it returns nil then.
	Serve(ln net.Listener) error
	// Stop closes the listener. Connections that are up stay.
	Stop()
	// Close cuts every connection and waits for all goroutines, until ctx
	// ends.
	Close(ctx context.Context) error
	adopter
}

// adopter is the part of an Engine that serves sockets it did not accept.
type adopter interface {
	// adopt serves a socket whose handshake is done, and that is counted in. It
	// owns nc from then on, unless it fails, as an engine does that is closing.
	adopt(nc net.Conn, s *pendingConn) error
	leave(remote netip.Addr)
	common() *core
}

// Sessions takes the connections whose handshake is done. The node's is
// Actors(system); conformance tests have one that echoes.
type Sessions interface {
	// Attach calls bind with the Conn before anything can use the Transport, and
	// never after it returned.
	Attach(p actors.AttachParams, bind func(message.Conn))
}

// Actors makes a System the Sessions of an engine.
func Actors(system *actors.System) Sessions { return actorSessions{system} }

type actorSessions struct{ system *actors.System }

// Attach implements Sessions.
func (s actorSessions) Attach(p actors.AttachParams, bind func(message.Conn)) {
	p.Bind = func(c *actors.Conn) { bind(c) }
	s.system.Attach(p)
}

// Recorder counts what happens below the actors; edge/observe/metrics implements it.
// Calls are cheap, safe for concurrent use, and never block.
type Recorder interface {
	admission.Recorder
	sse.Recorder
	tcp.Recorder
	// Secured counts a TLS handshake that this node has completed.
	Secured(resumed bool)
	// Handshake counts a completed one, with the time since accept. early: it came as TLS
	// early data.
	Handshake(took time.Duration, early bool)
	// Read counts the bytes of one data frame of a client.
	Read(bytes int)
	// Placed counts one look for the home of a session.
	Placed(how Decision)
	// RelayOpened and RelayClosed count relayed sockets; on each side, the
	// difference is up.
	RelayOpened(side RelaySide)
	RelayClosed(side RelaySide)
	// Relayed counts bytes passed on, in either direction, on the entry side.
	Relayed(bytes int)
}

// core is what both engines are made of.
type core struct {
	// Immutable after init.
	config    Config
	admission *admission.Admission
	sessions  Sessions
	recorder  Recorder
	log       *slog.Logger
	ready     func() error
	web       *webServer
	events    *sse.Server // set before Serve
	inflows   *message.Inflows
	placer    Placer // nil: every session is here
	guests    *relay.Guests
	relays    *relay.Entry

	conns    sync.WaitGroup // sockets, handshakes included
	stopping atomic.Bool
	lastFail atomic.Int64 // unix second of the last logged panic
}

func (e *core) init(c Config, a *admission.Admission, d Deps, g *relay.Guests) {
	e.config, e.admission, e.sessions, e.recorder = c, a, d.Sessions, d.Recorder
	e.log, e.ready = d.Logger, d.Ready
	e.placer, e.guests = d.Placer, g
	e.relays = relay.NewEntry(c.relayConfig(), relay.EntryDeps{Dialer: d.Relay, Recorder: relayRecorder{d.Recorder}, Logger: d.Logger, Release: e.leave})
	e.web = newWebServer(e.handler(), d.Logger)
	e.inflows = message.NewInflows(c.MaxMessageBytes, c.Compression)
}

// enter asks admission about a new socket. It reports false when the socket is
// to get the refusal at once, and else the socket owes a leave, or when it is not
// counted a release.
func (e *core) enter(from netip.Addr, descriptor int) (in admission.Entry, ok bool) {
	if in, ok = e.admission.Enter(from, descriptor); ok {
		e.conns.Add(1)
	}
	return in, ok
}

// route reads a request and settles what it is for.
func (e *core) route(head []byte, in *admission.Entry) (admission.Request, *admission.Refusal) {
	req, refusal := e.admission.Route(head, in)
	switch {
	case refusal != nil:
	case req.Fallback && e.config.Fallback == nil && e.placer == nil && !strings.HasPrefix(req.HTTP.URL.Path, admission.WebSocketPath):
		refusal = admission.RefuseNotFound
	case !req.Fallback && !req.Health:
		refusal = e.elsewhere(&req)
	}
	return req, refusal
}

// agree decides what the connection will be.
func (e *core) agree(r *admission.Request) {
	r.Deflate = e.config.Compression && r.Protocol != codec.Typed && message.OffersDeflate(r.HTTP.Header)
	r.Header = admission.Select(r.HTTP, e.config.PassHeaders)
}

// upgrade agrees, and returns the 101 response.
func (e *core) upgrade(r *admission.Request) []byte {
	e.agree(r)
	return r.Accept()
}

// healthRefusal returns why /ws/health fails, or nil.
func (e *core) healthRefusal() *admission.Refusal {
	switch err := e.ready(); {
	case err == nil:
		return nil
	case errors.Is(err, admission.RefuseSaturated):
		return admission.RefuseSaturated
	}
	return admission.RefuseNotReady
}

// healthy is all that a balancer gets of /ws/health while the node delivers.
func (e *core) healthy(r *http.Request) ([]byte, *admission.Refusal) {
	if refusal := e.healthRefusal(); refusal != nil {
		return nil, refusal
	}
	health := admission.Request{HTTP: r, Health: true}
	return appendHealthy(health.Accept()), nil
}

// appendHealthy appends the frames of /ws/health.
func appendHealthy(b []byte) []byte {
	return frame.AppendClose(frame.Append(b, frame.Text, []byte("OK")), cause.ClientClosed, "")
}

// common implements adopter.
func (e *core) common() *core { return e }

// leave counts a socket out.
func (e *core) leave(remote netip.Addr) {
	e.admission.Leave(remote)
	e.conns.Done()
}

// release is leave for a socket that was only held.
func (e *core) release() {
	e.admission.Release()
	e.conns.Done()
}

// await waits for gone, which the engine's goroutines end, and closes what the
// connections shared.
func (e *core) await(ctx context.Context, gone func()) error {
	done := make(chan struct{}) // closed below, when the last connection has gone
	go func() {
		gone()
		e.conns.Wait()
		e.relays.Wait()
		e.inflows.Close()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("edge: close: %d connections left: %w", e.admission.Count(), context.Cause(ctx))
	}
}

// acceptFailed logs an accept that failed for lack of files or memory. They fail
// many times a second then, so there is a line every ten.
func (e *core) acceptFailed(err error) {
	e.log.Warn("accept failed, and clients wait: raise the limit of open files if it says so", "err", err)
}

// logPanic logs at most one panic a second: input that finds a defect must not
// be able to fill the disk as well.
func (e *core) logPanic(reason any) {
	now := time.Now().Unix()
	if e.lastFail.Swap(now) != now {
		e.log.Error("connection failed and was closed", "err", reason, "stack", mailbox.PanicStack())
	}
}
