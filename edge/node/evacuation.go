package node

import (
	"context"
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/edge/sessions/evacuate"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
)

// newEvacuator returns the component that moves clients off this node when it cannot serve
// them. The actor system and the transport server do not exist yet at this point, so the
// component accesses them through closures.
func (n *Node) newEvacuator() *evacuate.Evacuator {
	return evacuate.New(evacuate.Deps{Self: n.member.Self, View: n.member.View, Web: n.web, Log: n.log, Delivers: n.servesClients,
		Conns:               func() []*actors.Conn { return n.system.Snapshot() },
		Within:              func() time.Duration { return n.currentConfig().Cluster.MoveWithin },
		ReleaseApplications: n.fabric.ReleaseApplications,
		RelayHomes:          func() []string { return n.edge.RelayHomes() },
		CloseRelays:         func(node string) { n.edge.CloseRelays(node) },
		Probe: func(ctx context.Context, node, addr string) error {
			_, _, err := n.member.Port.Probe(ctx, node, addr)
			return err
		}})
}

// servesClients reports whether this node can use NATS and has not been evicted from the
// cluster. A node that has just been upgraded keeps its clients while it learns the subscriptions of
// the other nodes, which takes longer in a large cluster than an evacuation waits.
func (n *Node) servesClients() bool {
	return (n.brokerErr() == nil || n.fabric.IsExchanging()) && !n.member.IsEvicted()
}

// catchUpLoop applies the changes that the node missed while it was paused, partitioned or
// evicted. Client connections stay open in the meantime. The loop runs until ctx is done.
func (n *Node) catchUpLoop(ctx context.Context) {
	var rules home.CatchUp
	for range ticks.Each(ctx, degradeInterval) {
		cfg := n.currentConfig()
		due := rules.Step(time.Now(), n.brokerErr() == nil, n.member.IsEvicted(), n.member.Incarnation(), cfg.Auth.ResumeWindow)
		afterUpgrade := n.brokerErr() == nil && n.access.Gate.TakeReopened()
		if afterUpgrade || due.FetchAccessLists && n.system.Conns() > 0 {
			n.access.Sync(ctx, n.registry)
		}
		if due.RestoreConnections {
			n.system.RestoreJournal()
		}
		if due.Reauthorize {
			n.loops.Go(func() { n.reauthorize(ctx, cfg.Cluster.MoveWithin) })
		}
	}
}

// reauthorize asks all clients to reconnect so that they are authorized again. The SDKs
// reconnect without interrupting the session.
func (n *Node) reauthorize(ctx context.Context, within time.Duration) {
	const spread = 5 // number of seconds over which the reconnects are spread
	conns := n.system.Snapshot()
	n.log.Info("this node was out of contact with the cluster for longer than auth.resume_window; asking its clients to reconnect so that they can be authorized again",
		"node", n.member.Self, "connections", len(conns))
	move := &clientv1.Move{WithinMs: uint32(within.Milliseconds()), Reason: home.MoveDegraded}
	forEachPaced(ctx, conns, max(minDrainRate, float64(len(conns))/spread), func(c *actors.Conn) { c.Move(move) })
}
