package clients

import (
	"context"
	"crypto/tls"
	"time"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/cluster/tenants/usage"
	"hawser/edge/demo"
	"hawser/edge/node/appserver"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	"hawser/edge/observe/metrics"
	"hawser/edge/protocols"
	"hawser/edge/sessions/credentials"
	"hawser/edge/sessions/place"
	"hawser/edge/transport"
	"hawser/edge/transport/sse"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps holds the dependencies of a Port.
type Deps struct {
	Listeners   machine.Listeners
	Addrs       machine.Addrs
	TLS         *tls.Config // nil if the port does not use TLS
	Member      *membership.Member
	Fabric      *fabric.Fabric
	System      *actors.System
	Placer      *place.Placer
	Credentials *credentials.Store
	Usage       *usage.Meter
	Endpoints   []protocols.Endpoint // the client protocols of other products
	Raw         protocols.RawPaths
	Gateways    *appserver.Server // serves the backend APIs of those products
	// AcceptsClients returns the result of the /ws/health check.
	AcceptsClients func() error
	// RejectsRelays reports whether other nodes must serve their clients themselves instead of relaying
	// them to this node.
	RejectsRelays func() bool
	// RefusesClient implements admission.Config.RefusesClient.
	RefusesClient func(canMove bool) bool
	// HasProbe is true if an eBPF probe watches the sockets.
	HasProbe bool
	// InheritsCompression is true if a connection of the previous process has negotiated compression.
	InheritsCompression bool
}

// Port owns the transport server for clients.
type Port struct {
	env     component.Env
	deps    Deps
	edge    *transport.Server
	streams *streamRouter
}

var (
	_ component.PeerListener      = (*Port)(nil)
	_ component.Stager            = (*Port)(nil)
	_ component.HeartbeatReporter = (*Port)(nil)
	_ component.LinkDescriber     = (*Port)(nil)
)

// New creates the transport server. It does not start serving.
func New(env component.Env, deps Deps) (p *Port, err error) {
	cfg := env.Config()
	p = &Port{env: env, deps: deps}
	p.streams = &streamRouter{Self: env.Node, View: deps.Member.View, Fabric: deps.Fabric, Pending: env.Life.Goroutines()}
	c := edgeConfig(cfg)
	c.Fallback = demo.SDK(transport.NotFound)
	if cfg.Edge.Demo {
		c.Fallback = demo.Handler(p.demoSubjects)
	}
	c.Fallback, c.IsBackend = deps.Gateways.WithGateways(c.Fallback), deps.Gateways.IsBackend
	c.IsGateway = deps.Gateways.IsGateway
	c.SocketCookies, c.InheritsCompression = deps.HasProbe, deps.InheritsCompression
	c.TLS, c.HTTP3 = deps.TLS, deps.TLS != nil && cfg.Edge.HTTP3 == "on"
	p.edge, err = transport.NewServer(c, transport.Deps{
		Sessions:     transport.Actors(deps.System),
		Recorder:     env.Metrics,
		Ready:        deps.AcceptsClients,
		Logger:       env.Conditions.Slog(),
		Endpoints:    deps.Endpoints,
		Raw:          deps.Raw,
		Limiter:      deps.Usage,
		Tenant:       deps.Credentials.Handshake,
		IsCatchingUp: env.IsCatchingUp,
		Placer:       deps.Placer,
		Relay:        deps.Member.Port.Layer(peer.Relay),
		Streams:      p.streams,
		Evacuating:   deps.RejectsRelays,
		CatchUp:      p.catchUp,

		RefusesClient: deps.RefusesClient,
		IsBehind:      deps.Fabric.Absence().Refuses,
		Lateness:      env.Lateness,
	})
	if err != nil {
		return nil, err
	}
	metrics.Register(env.Registry, p.edge.TLSStats)
	metrics.Register(env.Registry, p.edge.Kinds)
	metrics.Register(env.Registry, p.edge.TurnStats)
	return p, nil
}

// catchUp implements transport.Deps.CatchUp.
func (p *Port) catchUp(ctx context.Context) {
	p.deps.Fabric.CatchUp(ctx)
	p.deps.System.AwaitShards(ctx)
}

// Server returns the transport server.
func (p *Port) Server() *transport.Server { return p.edge }

// StartRelays starts accepting the connections over which other nodes relay clients.
func (p *Port) StartRelays(context.Context) (stop func(), err error) {
	layer := p.deps.Member.Port.Layer(peer.Relay)
	p.env.Life.Go(func() { _ = p.edge.ServeRelay(layer) }) // returns when the layer is closed
	return func() { _ = layer.Close() }, nil
}

// Start starts accepting clients.
func (p *Port) Start(context.Context) (stop func(), err error) {
	life, l := p.env.Life, p.deps.Listeners
	life.Go(func() { life.Fail(p.edge.Serve(l.Edge)) })
	if l.HTTP3 != nil {
		life.Go(func() {
			if err := p.edge.ServeHTTP3(l.HTTP3); err != nil {
				life.Fail(err)
			}
		})
	}
	return func() { component.Close(p.env.Log, "edge", p.edge.Close) }, nil
}

// ListenToPeers implements component.PeerListener.
func (p *Port) ListenToPeers() (stop func(), err error) {
	return p.streams.Listen(func(tenant, id string, commands []byte) error {
		if !p.env.Life.HasStarted() { // the stream may be waiting to be adopted
			return sse.ErrBusy
		}
		return p.edge.Command(tenant, id, commands)
	})
}

// Stage implements component.Stager.
func (p *Port) Stage(next config.Config) (component.Change, error) {
	c := edgeConfig(next)
	return component.Change{Commit: func() error { return p.edge.Reload(c) }}, c.Validate()
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (p *Port) ReportHeartbeat(h *membership.HeartbeatStats) {
	h.Saturated = p.edge.Saturated(time.Now())
}

// DescribeLinks implements component.LinkDescriber.
func (p *Port) DescribeLinks(a *clusterv1.LinksAnswer) {
	relayed, sockets := p.edge.GuestsFrom(), p.edge.Sockets()
	a.Relayed = map[string]uint64{}
	for node, guests := range relayed {
		a.Relayed[node] = uint64(guests)
		sockets -= guests
	}
	a.Sockets = uint64(max(0, sockets))
}

// demoSubjects returns the subjects and addresses for the example commands on the demo
// page.
func (p *Port) demoSubjects(tenant string) demo.Subjects {
	cfg := p.env.Config()
	s := demo.Subjects{
		Publish: cfg.PublishSubject(tenant),
		Session: cfg.NATS.Prefix + ".session." + tenant,
		Server:  cfg.NATSServer(p.deps.Addrs.NATS),
	}
	s.API, s.Key = cfg.APIAccess(p.deps.Addrs.App)
	s.Console = consoleURL(cfg, p.deps.Addrs.Admin)
	return s
}

// consoleURL returns the demo page's link to the console. It returns "" if edge.listen is public,
// because the page must not reveal the admin address to visitors.
func consoleURL(cfg config.Config, listener string) string {
	admin, err := cfg.Admin.LocalURL(listener)
	if err != nil || !config.IsLocal(cfg.Edge.Listen) {
		return ""
	}
	return admin + "/console/"
}
