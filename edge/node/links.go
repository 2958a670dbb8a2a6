package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// This file contains the node's response to failures of the NATS links between nodes. Package
// fabric detects them.

const (
	// lossSpread is the number of seconds over which clients are disconnected after a loss.
	lossSpread = 4
	// standAsideInterval is how often a node checks for broken links.
	standAsideInterval = time.Second
	// resignWait limits a transfer of the Raft leadership, which first waits for the status of the
	// unreachable node.
	resignWait = 10 * time.Second
)

// links gives the fabric access to the placement ring, which is opened after the fabric.
type links struct {
	member atomic.Pointer[membership.Member]
}

// otherMembers implements fabric.Config.Members. It uses the saved ring until the membership has been
// opened. A node that starts alone has no other members even before it has a ring.
func (l *links) otherMembers(self string, view *ring.View, startsAlone bool) map[string]bool {
	if m := l.member.Load(); m != nil {
		view = m.View()
	}
	nodes := view.State.GetNodes()
	if len(nodes) == 0 && !startsAlone {
		return nil
	}
	others := make(map[string]bool, len(nodes))
	for _, record := range nodes {
		if record.GetId() != self {
			others[record.GetId()] = !membership.HasGone(record)
		}
	}
	return others
}

// lossLoop disconnects the Pusher and Centrifugo clients that may have missed publications. It
// waits for the end of a NATS outage, because their new subscriptions would fail.
func (n *Node) lossLoop(ctx context.Context) {
	for range ticks.Each(ctx, degradeInterval) {
		if n.fabric.Ready() != nil && len(n.fabric.BrokenLinks()) == 0 {
			continue
		}
		if isAffected := n.fabric.TakeLosses(); isAffected != nil {
			conns := slices.DeleteFunc(n.system.Snapshot(), (*actors.Conn).CanMove)
			forEachPaced(ctx, conns, max(minDrainRate, float64(len(conns))/lossSpread), func(c *actors.Conn) { c.ReportLoss(isAffected) })
		}
	}
}

// standAsideLoop logs broken links. If this node has stopped serving because of one, the loop hands
// its JetStream leader roles to other servers. The node at the other end would otherwise lose its
// history too. Either end gives up the Raft leadership, because the leader must hear both ends to
// take the right one out of the ring.
func (n *Node) standAsideLoop(ctx context.Context) {
	broken := n.conditions.New(conditions.Kind{
		Began: "this node cannot reach a running node through NATS; check the network between them",
		Over:  "this node can reach all running nodes through NATS again",
	}, "node", n.member.Self)
	resigned := false // only once per failure, because every successor may have a broken link too
	for range ticks.Each(ctx, standAsideInterval) {
		others := n.fabric.BrokenLinks()
		if len(others) == 0 {
			broken.Report(nil)
			resigned = false
			continue
		}
		broken.Report(peers.LinkError(n.member.Self, others[0]), "unreachable", others)
		if !resigned && n.leader.IsLocal() {
			resign, cancel := context.WithTimeout(ctx, resignWait)
			resigned = n.member.ResignLeadership(resign, others...) == nil // otherwise the next tick tries again
			cancel()
		}
		if n.fabric.StandsAside() {
			stepDown, cancel := context.WithTimeout(ctx, stepDownWait)
			_ = n.fabric.StepDown(stepDown) // the next tick tries again
			cancel()
		}
	}
}

// linkTroubles reports the broken links. Both ends use the same words, so "hawser doctor" merges their findings.
func (n *Node) linkTroubles() (all []*clusterv1.Trouble) {
	for _, other := range n.fabric.BrokenLinks() {
		all = append(all, &clusterv1.Trouble{What: peers.LinkError(n.member.Self, other).Error(), Runbook: checkup.NodeLinkRunbook})
	}
	return all
}
