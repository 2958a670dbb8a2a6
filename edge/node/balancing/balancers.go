package balancing

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/tenants"
	"hawser/edge/balancer"
	"hawser/edge/node/component"
	"hawser/edge/node/machine"
	"hawser/edge/node/readiness"
	"hawser/edge/observe/host"
	"hawser/edge/optional/xds"
	"hawser/edge/transport"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const balancerRunbook = "load-balancer-problems"

// Deps holds the dependencies of Balancers.
type Deps struct {
	Listeners machine.Listeners
	Addrs     machine.Addrs
	// LocalNodes holds the listeners of all nodes in this process. It is nil if this is the only one.
	LocalNodes map[string]Listeners

	Member         *membership.Member
	Leader         *membership.Leader
	Fabric         *fabric.Fabric
	System         *actors.System
	Tenants        *tenants.Registry
	Readiness      *readiness.Checker
	DrainErr       func() error
	DiskErr        func() error
	CertificateErr func() error
	Edge           func() *transport.Server // opened later; not called before that
	// RidesOutOverload reports whether the node is late and keeps its clients.
	RidesOutOverload func() bool
}

// Balancers holds the state that the node needs to respond to load balancers.
type Balancers struct {
	// Immutable after New.
	env     component.Env
	deps    Deps
	drops   map[balancer.Limit]*host.Failures
	dropped *prometheus.CounterVec
	probe   *balancer.Probe // nil if edge.balancer_listen is not set or the machine is simulated

	server     *balancer.Server // set by Start; nil if edge.balancer_listen is not set
	capacities capacities
}

var (
	_ component.TroubleReporter = (*Balancers)(nil)
	_ component.LinkDescriber   = (*Balancers)(nil)
)

// New returns the component. It does not serve until it is started.
func New(env component.Env, deps Deps) *Balancers {
	b, cfg, l := &Balancers{env: env, deps: deps}, env.Config(), deps.Listeners
	b.dropped = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "hawser_edge_balancer_dropped_total",
		Help: "Number of connections and xDS streams that the load balancer listener (edge.balancer_listen) " +
			"dropped because it reached a limit, by reason.",
	}, []string{"reason"})
	env.Registry.MustRegister(b.dropped)
	b.drops = make(map[balancer.Limit]*host.Failures)
	messages := map[balancer.Limit]string{
		balancer.LimitConnections: "closing health check connections because edge.balancer_listen has reached its " +
			"connection limit",
		balancer.LimitXDS: "rejecting xDS clients because edge.balancer_listen has reached one of its limits",
	}
	for limit, message := range messages {
		b.drops[limit] = host.NewFailures(host.FailureKind{Message: message, Runbook: balancerRunbook},
			b.env.Conditions, "node", cfg.Node.ID)
		b.dropped.WithLabelValues(string(limit))
	}
	if at, ok := l.Edge.Addr().(*net.TCPAddr); ok && l.Balancer != nil && !b.env.IsSimulated {
		b.probe = &balancer.Probe{
			Addr:      at.AddrPort(),
			TLS:       cfg.ServesTLS(),
			ProxyFrom: machine.ParseNetworks(cfg.Edge.ProxyProtocolFrom),
			Responses: func() uint64 { return b.deps.Edge().Responses() },
		}
	}
	return b
}

// Start starts serving edge.balancer_listen, if it is set.
func (b *Balancers) Start(ctx context.Context) (stop func(), err error) {
	cfg, l := b.env.Config(), b.deps.Listeners
	if l.Balancer == nil {
		return nil, nil
	}
	discovery := xds.NewServer(func() error { return b.balancerStatus().Unready }, b.newXDSRejectionReporter())
	server := balancer.New(balancer.Node{
		Status:  b.balancerStatus,
		Part:    b.CheckPart,
		XDS:     discovery,
		Dropped: b.recordDrop,
	}, b.env.Log)
	b.env.Life.Go(func() { b.env.Life.Fail(server.Serve(l.Balancer)) })
	b.env.Life.Go(func() { b.publishRing(ctx, cfg, l.Edge, l.App, discovery) })
	b.env.Life.Go(func() {
		for now := range ticks.Each(ctx, time.Second) {
			discovery.SetSaturated(b.capacities.saturatedNodes(now))
		}
	})
	if b.probe != nil {
		b.env.Life.Go(func() { b.probe.Run(ctx) })
	}
	b.server = server
	return func() { server.Close() }, nil
}

// DescribeLinks implements component.LinkDescriber.
func (b *Balancers) DescribeLinks(a *clusterv1.LinksAnswer) {
	if b.server == nil {
		return
	}
	for _, c := range b.server.Callers() {
		a.Balancers = append(a.Balancers, &clusterv1.BalancerLink{
			Address:  c.Addr.String(),
			SilentMs: uint64(c.Silent.Milliseconds()),
		})
	}
}

func (b *Balancers) recordDrop(limit balancer.Limit, cause error) {
	b.dropped.WithLabelValues(string(limit)).Inc()
	b.drops[limit].Record(time.Now(), cause)
}

// clientPortErr returns an error if the client port is not responding. It returns nil
// during shutdown, when the port is closed intentionally.
func (b *Balancers) clientPortErr() error {
	if b.probe == nil || b.env.Life.IsDraining() {
		return nil
	}
	return b.probe.Err()
}

// Troubles returns the current problems with health checks and xDS clients.
func (b *Balancers) Troubles(now time.Time) []*clusterv1.Trouble {
	drops := b.drops
	all := slices.Concat(drops[balancer.LimitConnections].Troubles(now), drops[balancer.LimitXDS].Troubles(now))
	if err := b.clientPortErr(); err != nil {
		all = append(all, &clusterv1.Trouble{
			What:    "health checks are failing: " + err.Error(),
			Runbook: balancerRunbook,
		})
	}
	return all
}
