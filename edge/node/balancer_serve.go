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

// balancing is the state behind the node's responses to load balancers.
type balancing struct {
	// Set by prepareBalancing.
	drops    map[balancer.Limit]*host.Failures
	dropped  *prometheus.CounterVec
	probe    *balancer.Probe // nil without edge.balancer_listen, and on a simulated machine
	undrains atomic.Bool     // see balancer.MayHaveDrained

	capacities capacities
}

// prepareBalancing must be called before heartbeats begin. previous is the node's record in the
// last ring that it stored, or nil.
func (n *Node) prepareBalancing(cfg config.Config, l listeners, previous *clusterv1.Node, registry prometheus.Registerer) {
	b := &n.balancing
	b.dropped = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hawser_edge_balancer_dropped_total",
		Help: "Connections closed and xDS streams rejected at a limit of edge.balancer_listen."}, []string{"reason"})
	registry.MustRegister(b.dropped)
	b.drops = make(map[balancer.Limit]*host.Failures)
	for limit, message := range map[balancer.Limit]string{
		balancer.LimitConnections: "health check connections are closed at the connection limit of edge.balancer_listen",
		balancer.LimitXDS:         "xDS clients are rejected at a limit of edge.balancer_listen",
	} {
		b.drops[limit] = host.NewFailures(host.FailureKind{Message: message, Runbook: balancerRunbook}, n.lasting, "node", cfg.Node.ID)
		b.dropped.WithLabelValues(string(limit))
	}
	if at, ok := l.edge.Addr().(*net.TCPAddr); ok && l.balancer != nil && n.host.real() {
		b.probe = &balancer.Probe{Addr: at.AddrPort(), TLS: cfg.Edge.TLSCertFile != "", ProxyFrom: networks(cfg.Edge.ProxyProtocolFrom),
			Responses: func() uint64 { return n.edge.Responses() }}
		b.undrains.Store(balancer.MayHaveDrained(cfg.Node.DataDir, previous.GetProgram()))
	}
}

// serveBalancers serves edge.balancer_listen until the returned server is closed and ctx ends.
func (n *Node) serveBalancers(ctx context.Context, cfg config.Config, l listeners) *balancer.Server {
	b := &n.balancing
	server := balancer.New(balancer.Node{Status: n.balancerStatus, Part: n.balancerPart, Refused: n.ringRefused(), Dropped: b.recordDrop}, n.log)
	n.loops.Go(func() { n.failed <- server.Serve(l.balancer) })
	n.loops.Go(func() { n.tellRing(ctx, cfg, l.edge, l.app, server) })
	n.loops.Go(func() {
		for now := range ticks.Each(ctx, time.Second) {
			server.SetSaturated(b.capacities.saturated(now))
		}
	})
	if b.probe != nil {
		n.loops.Go(func() { b.probe.Run(ctx) })
		n.loops.Go(func() { n.endUndrain(ctx, cfg.Node.DataDir) })
	}
	return server
}

// endUndrain stops cancelling HAProxy's drain state once all balancers have had time to see that.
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
		n.log.Warn("cannot write to the data directory; the next start will cancel a drain set in HAProxy", "node", n.member.Self, "err", err)
	}
}

func (b *balancing) recordDrop(limit balancer.Limit, cause error) {
	b.dropped.WithLabelValues(string(limit)).Inc()
	b.drops[limit].Record(time.Now(), cause)
}

// clientPortErr returns why the client port does not respond. A stopping node has closed it.
func (n *Node) clientPortErr() error {
	if n.balancing.probe == nil || n.draining.Load() {
		return nil
	}
	return n.balancing.probe.Err()
}

// balancerTroubles returns the problems of health checks and xDS clients.
func (n *Node) balancerTroubles(now time.Time) []*clusterv1.Trouble {
	drops := n.balancing.drops
	all := slices.Concat(drops[balancer.LimitConnections].Troubles(now), drops[balancer.LimitXDS].Troubles(now))
	if err := n.clientPortErr(); err != nil {
		all = append(all, &clusterv1.Trouble{What: "health checks fail: " + err.Error(), Runbook: balancerRunbook})
	}
	return all
}
