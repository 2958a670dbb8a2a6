package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/sse"
)

// Deps are the parts that a Server needs from outside. All are required, except those
// that say what nil means.
type Deps struct {
	Sessions Sessions
	Recorder Recorder
	Ready    func() error // the result of /ws/health, which may be admission.RefuseSaturated; must be cheap
	Logger   *slog.Logger
	Placer   Placer       // nil: every session is here
	Relay    relay.Dialer // nil: no client is relayed to another node
	Streams  sse.Others   // nil: event streams of other nodes are not found
	// Evacuating reports whether the node is sending its clients away. It then refuses relayed
	// clients, which their entry serves itself. Nil: never.
	Evacuating func() bool
}

// Server is the clients' side of a node: admission and one I/O engine over one
// listener, and the door for clients that other nodes relay.
type Server struct {
	// Immutable after NewServer.
	admission *admission.Admission
	engine    Engine
	aside     Engine // for relayed streams that are no plain TCP; engine itself, or beside it
	guests    *relay.Guests
	relayHome *relay.Home
}

// NewServer returns a Server that listens to nothing yet.
func NewServer(c Config, d Deps) (*Server, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	s := &Server{guests: relay.NewGuests(relayRecorder{d.Recorder})}
	s.admission = admission.New(admission.Config{Limits: c.Limits, Files: c.Files, ProxyFrom: c.ProxyFrom,
		ForwardedFrom: c.ForwardedFrom, Paths: c.Paths, PassHeaders: c.PassHeaders}, d.Recorder, d.Logger)
	var err error
	if s.engine, err = newEngine(c, s.admission, d, s.guests); err != nil {
		return nil, err
	}
	s.aside = s.engine
	if s.engine.Name() == "poll" {
		c.Fallback = nil
		d.Placer = nil // what is relayed here is not relayed again
		s.aside = newGoroutineEngine(c, s.admission, d, s.guests)
	}
	common := s.engine.common()
	common.events = sse.New(sse.Config{Node: c.NodeID, MaxMessageBytes: c.MaxMessageBytes, RequireSecret: c.RequireStreamSecret},
		sse.Deps{Admission: s.admission, Engine: streamEngine{s.aside}, Others: d.Streams, Recorder: d.Recorder, Logger: d.Logger})
	s.relayHome = relay.NewHome(c.relayConfig(), relay.HomeDeps{Engine: relayEngine{s.engine}, BlockingEngine: relayEngine{s.aside},
		Evacuating: d.Evacuating, LogPanic: common.logPanic, Inflows: common.inflows, Recorder: relayRecorder{d.Recorder}, Logger: d.Logger})
	return s, nil
}

// newEngine chooses: TLS needs a goroutine per connection, since crypto/tls
// reads from a blocking connection.
func newEngine(c Config, a *admission.Admission, d Deps, g *relay.Guests) (Engine, error) {
	if c.Engine == "poll" || c.Engine == "auto" && pollSupported && c.TLS == nil {
		return newPollEngine(c, a, d, g)
	}
	return newGoroutineEngine(c, a, d, g), nil
}

// Serve accepts clients from ln until Stop or Close; it returns nil then.
func (s *Server) Serve(ln net.Listener) error { return s.engine.Serve(ln) }

// Command hands commands of a client to its event stream on this node, for another
// node. It returns eventstream.ErrNoStream when there is none.
func (s *Server) Command(tenant, id string, commands []byte) error {
	return s.engine.common().events.Command(tenant, id, commands)
}

// Engine is the name of the I/O engine in use.
func (s *Server) Engine() string { return s.engine.Name() }

// SetLimits changes what admission refuses, for connections to come.
func (s *Server) SetLimits(l admission.Limits) error {
	if err := l.Validate(); err != nil {
		return err
	}
	s.admission.Set(l)
	return nil
}

// Sockets is the number of sockets, handshakes included.
func (s *Server) Sockets() int { return s.admission.Count() }

// Saturated reports whether the node is full or over its accept rate.
func (s *Server) Saturated(now time.Time) bool { return s.admission.Saturated(now) }

// Responses is a counter that grows while the client port handles requests.
func (s *Server) Responses() uint64 { return s.admission.Responses() }

// Goroutines is how many the sockets of clients need now: none in an epoll loop, and one or
// two elsewhere. Not counted are those that last for a request.
func (s *Server) Goroutines() int {
	common := s.engine.common()
	n := common.relays.Goroutines() + sse.Goroutines*common.events.Open()
	if e, ok := s.aside.(*goroutineEngine); ok { // or engine itself
		n += e.goroutines()
	}
	return n
}

// Stop stops accepting: new handshakes get 503 while the listener closes.
func (s *Server) Stop() {
	s.admission.Drain()
	s.engine.Stop()
}

// Close cuts what is left and waits for it until ctx ends.
func (s *Server) Close(ctx context.Context) error {
	s.admission.Drain()
	s.engine.Stop()
	err := s.relayHome.Close(ctx) // first: what it lets in is an engine's
	err = errors.Join(err, s.engine.Close(ctx))
	if s.aside != s.engine {
		err = errors.Join(err, s.aside.Close(ctx))
	}
	return err
}
