package node

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/balancer"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const balancerRunbook = "put-a-balancer-in-front"

// balancing holds the state that the node needs to respond to load balancers.
type balancing struct {
	// Set by prepareBalancing.
	drops    map[balancer.Limit]*host.Failures
	dropped  *prometheus.CounterVec
	probe    *balancer.Probe // nil if edge.balancer_listen is not set or the machine is simulated
	undrains atomic.Bool     // whether to ask HAProxy to take this node out of drain mode; see balancer.MayHaveDrained

	capacities capacities
}

// prepareBalancing initializes n.balancing. It must be called before heartbeats start. The
// "previous" argument is this node's record in the last stored placement ring. It may be
// nil.
func (n *Node) prepareBalancing(cfg config.Config, l listeners, previous *clusterv1.Node, registry prometheus.Registerer) {
	b := &n.balancing
	b.dropped = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hawser_edge_balancer_dropped_total",
		Help: "Number of connections and xDS streams that the load balancer listener (edge.balancer_listen) dropped because it reached a limit, by reason."}, []string{"reason"})
	registry.MustRegister(b.dropped)
	b.drops = make(map[balancer.Limit]*host.Failures)
	for limit, message := range map[balancer.Limit]string{
		balancer.LimitConnections: "closing health check connections because edge.balancer_listen has reached its connection limit",
		balancer.LimitXDS:         "rejecting xDS clients because edge.balancer_listen has reached one of its limits",
	} {
		b.drops[limit] = host.NewFailures(host.FailureKind{Message: message, Runbook: balancerRunbook}, n.conditions, "node", cfg.Node.ID)
		b.dropped.WithLabelValues(string(limit))
	}
	if at, ok := l.edge.Addr().(*net.TCPAddr); ok && l.balancer != nil && n.host.isReal() {
		b.probe = &balancer.Probe{Addr: at.AddrPort(), TLS: cfg.ServesTLS(), ProxyFrom: parseNetworks(cfg.Edge.ProxyProtocolFrom),
			Responses: func() uint64 { return n.edge.Responses() }}
		b.undrains.Store(balancer.MayHaveDrained(cfg.Node.DataDir, previous.GetProgram()))
	}
}

// serveBalancers starts serving edge.balancer_listen. To stop it, close the returned server
// and cancel ctx.
func (n *Node) serveBalancers(ctx context.Context, cfg config.Config, l listeners) *balancer.Server {
	b := &n.balancing
	server := balancer.New(balancer.Node{Status: n.balancerStatus, Part: n.balancerPart, Refused: n.newXDSRejectionReporter(), Dropped: b.recordDrop}, n.log)
	n.loops.Go(func() { n.failed <- server.Serve(l.balancer) })
	n.loops.Go(func() { n.publishRing(ctx, cfg, l.edge, l.app, server) })
	n.loops.Go(func() {
		for now := range ticks.Each(ctx, time.Second) {
			server.SetSaturated(b.capacities.saturatedNodes(now))
		}
	})
	if b.probe != nil {
		n.loops.Go(func() { b.probe.Run(ctx) })
		n.loops.Go(func() { n.endUndrain(ctx, cfg.Node.DataDir) })
	}
	return server
}

// endUndrain waits until every HAProxy instance has had time to receive the request to take
// this node out of drain mode. It then stops sending the request and records in the data
// directory that the request was sent.
func (n *Node) endUndrain(ctx context.Context, dataDir string) {
	if n.balancing.undrains.Load() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(balancer.UndrainPeriod):
		}
		n.balancing.undrains.Store(false)
	}
	if dataDir == "" {
		return
	}
	if err := balancer.RecordUndrained(dataDir, n.version); err != nil {
		n.log.Warn("cannot write to the data directory; if this node is set to drain in HAProxy, restarting the node will clear that state", "node", n.member.Self, "err", err)
	}
}

func (b *balancing) recordDrop(limit balancer.Limit, cause error) {
	b.dropped.WithLabelValues(string(limit)).Inc()
	b.drops[limit].Record(time.Now(), cause)
}

// clientPortErr returns an error if the client port is not responding. It returns nil
// during shutdown, when the port is closed intentionally.
func (n *Node) clientPortErr() error {
	if n.balancing.probe == nil || n.draining.Load() {
		return nil
	}
	return n.balancing.probe.Err()
}

// balancerTroubles returns the current problems with health checks and xDS clients.
func (n *Node) balancerTroubles(now time.Time) []*clusterv1.Trouble {
	drops := n.balancing.drops
	all := slices.Concat(drops[balancer.LimitConnections].Troubles(now), drops[balancer.LimitXDS].Troubles(now))
	if err := n.clientPortErr(); err != nil {
		all = append(all, &clusterv1.Trouble{What: "health checks are failing: " + err.Error(), Runbook: balancerRunbook})
	}
	return all
}
