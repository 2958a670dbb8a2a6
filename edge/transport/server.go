package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"hawser/edge/protocols"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/sse"
	"hawser/edge/transport/turnstile"
	"hawser/proto/support/lateness"
)

// Deps holds the dependencies of a Server. Each field is required unless its comment says
// what happens if it is nil.
type Deps struct {
	// Raw admits the clients on raw paths. It may be nil.
	Raw      protocols.RawPaths
	Sessions Sessions
	Recorder Recorder
	Ready    func() error // readiness check for /ws/health; must be cheap; may return admission.RefuseSaturated
	Logger   *slog.Logger
	Placer   Placer            // if nil, all sessions are local
	Relay    relay.Dialer      // if nil, clients are never relayed
	Streams  sse.Forwarder     // if nil, event stream commands are not forwarded to other nodes
	Limiter  admission.Limiter // if nil, tenants have no limits
	// Endpoints recognizes the handshakes of dialects. Sessions must support all their dialects.
	Endpoints []protocols.Endpoint
	// Tenant returns a tenant's own handshake settings; see admission.Config. It may be nil.
	Tenant func(name string) *admission.Tenant
	// IsCatchingUp implements admission.Config.IsCatchingUp.
	IsCatchingUp func() bool
	// RefusesClient implements admission.Config.RefusesClient.
	RefusesClient func(canMove bool) bool
	// IsBehind implements admission.Config.IsBehind.
	IsBehind func() bool
	// Lateness is passed on as admission.Config.Lateness.
	Lateness *lateness.Meter
	// CatchUp returns when the work that is queued on this node and the core nodes has been done, or when its context
	// is done. New clients are admitted at that pace. If it is nil, only the work of the engines counts.
	CatchUp func(context.Context)
	// Evacuating reports whether the node is moving its clients to other nodes. While it
	// returns true, relay requests are rejected, and the entry nodes serve those clients
	// themselves. If Evacuating is nil, the node is never evacuating.
	Evacuating func() bool
}

// Server serves a node's client connections. It runs admission control and a socket engine
// on one listener. It also accepts clients relayed by other nodes.
type Server struct {
	// Immutable after NewServer.
	admission      *admission.Admission
	engine         Engine
	blockingEngine Engine // goroutine engine for connections that are not plain TCP; may be the same as the engine field
	guests         *relay.Guests
	relayHome      *relay.Home
}

// NewServer validates c and returns a Server. Call Serve to start accepting clients.
func NewServer(c Config, d Deps) (*Server, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	c.reloaded = new(atomic.Pointer[Config])
	c.reloaded.Store(&c)
	s := &Server{guests: relay.NewGuests(relayRecorder{d.Recorder})}
	s.admission = admission.New(admission.Config{Limits: c.Limits, Files: c.Files, ProxyFrom: c.ProxyFrom, Limiter: d.Limiter,
		ForwardedFrom: c.ForwardedFrom, Paths: c.Paths, Endpoints: d.Endpoints, PassHeaders: c.PassHeaders, IsBackend: c.IsBackend, Tenant: d.Tenant,
		IsCatchingUp: d.IsCatchingUp, RefusesClient: d.RefusesClient, IsBehind: d.IsBehind, Raw: d.Raw,
		Lateness:  d.Lateness,
		IsGateway: c.IsGateway, MaxWait: c.HeaderTimeout, CatchUp: func(ctx context.Context) { s.catchUp(ctx, d.CatchUp) }}, d.Recorder, d.Logger)
	var err error
	if c.Engine == "goroutine" || !pollSupported {
		s.engine = newGoroutineEngine(c, s.admission, d, s.guests)
		s.blockingEngine = s.engine
	} else if s.engine, s.blockingEngine, err = newPollEngines(c, s.admission, d, s.guests); err != nil {
		return nil, err
	}
	common := s.engine.sharedCore()
	common.events = sse.New(c.streamConfig(),
		sse.Deps{Admission: s.admission, Engine: sseEngine{s.blockingEngine}, Forwarder: d.Streams, Recorder: d.Recorder})
	s.relayHome = relay.NewHome(c.relayConfig(), relay.HomeDeps{Engine: relayEngine{s.engine}, BlockingEngine: relayEngine{s.blockingEngine},
		Evacuating: d.Evacuating, LogPanic: common.logPanic, Guests: s.guests, Assemblers: common.assemblers, Recorder: relayRecorder{d.Recorder}, Logger: d.Logger})
	common.relayHome = s.relayHome
	return s, nil
}

// catchUp passes the queues of a new client's work, in the order in which that work passes them.
func (s *Server) catchUp(ctx context.Context, node func(context.Context)) {
	if h := s.engine.sharedCore().handover; h != nil {
		h.pool.catchUp(ctx)
	}
	if node != nil {
		node(ctx)
	}
}

// Serve accepts clients from ln until Stop or Close is called, and then returns nil.
func (s *Server) Serve(ln net.Listener) error { return s.engine.Serve(ln) }

// Command delivers commands that another node has forwarded to an event stream on this
// node. It returns sse.ErrNoStream if the event stream does not exist, and sse.ErrBusy during an upgrade.
func (s *Server) Command(tenant, id string, commands []byte) error {
	common := s.engine.sharedCore()
	if common.acceptPaused.Load() || common.writesPaused.Load() {
		return sse.ErrBusy
	}
	return common.events.Command(tenant, id, commands)
}

// Engine returns the name of the socket engine in use.
func (s *Server) Engine() string { return s.engine.Name() }

// Reload applies these fields of c, which must be valid: Limits, Paths, PassHeaders,
// MaxHeaderBytes, MaxMessageBytes and MaxFrameBytes. Open connections keep their size limits.
func (s *Server) Reload(c Config) error {
	common := s.engine.sharedCore()
	common.config.reloaded.Store(&c)
	common.events.Reload(c.streamConfig())
	s.admission.SetRequests(c.Paths, c.PassHeaders)
	return s.SetLimits(c.Limits)
}

// SetLimits validates and applies new admission limits. Existing connections are not
// affected.
func (s *Server) SetLimits(l admission.Limits) error {
	if err := l.Validate(); err != nil {
		return err
	}
	s.admission.Set(l)
	return nil
}

// Sockets returns the number of open sockets, including those in the handshake.
func (s *Server) Sockets() int { return s.admission.Count() }

// TurnStats returns the current statistics of the turnstile.
func (s *Server) TurnStats() turnstile.Stats { return s.admission.Turnstile().Stats() }

// Saturated reports whether the node is at its connection limit or has recently refused a
// client for lack of capacity.
func (s *Server) Saturated(now time.Time) bool { return s.admission.Saturated(now) }

// Responses returns a count that keeps increasing while the client port is handling
// requests.
func (s *Server) Responses() uint64 { return s.admission.Responses() }

// DowngradedHandshakes returns the number of handshakes that were refused because a proxy had removed the upgrade.
func (s *Server) DowngradedHandshakes() uint64 { return s.admission.DowngradedHandshakes() }

// Goroutines returns the number of goroutines that client connections are expected to use.
// Connections in an epoll loop do not use any goroutines. Short-lived goroutines are not
// included.
func (s *Server) Goroutines() int {
	common := s.engine.sharedCore()
	n := common.relays.Goroutines() + common.events.Goroutines()
	if e, ok := s.blockingEngine.(*goroutineEngine); ok { // also true if the main engine is the goroutine engine
		n += e.goroutineCount()
	}
	return n
}

// Stop closes the listener. Clients that are waiting for their turn, or are accepted while the
// listener is closing, are refused.
func (s *Server) Stop() {
	s.admission.Drain()
	s.engine.Stop()
}

// Close closes all remaining connections immediately. It waits for their goroutines to
// exit, or until ctx is done.
func (s *Server) Close(ctx context.Context) error {
	s.admission.Drain()
	s.engine.Stop()
	err := s.relayHome.Close(ctx) // close the relay server first, because it passes connections to the engines
	err = errors.Join(err, s.engine.Close(ctx))
	if s.blockingEngine.sharedCore() != s.engine.sharedCore() { // otherwise it is part of s.engine
		err = errors.Join(err, s.blockingEngine.Close(ctx))
	}
	return err
}
