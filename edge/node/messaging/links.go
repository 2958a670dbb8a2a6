package messaging

import (
	"context"
	"slices"
	"time"

	"hawser/actors"
	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/membership"
	"hawser/edge/node/drain"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// lossSpread is the number of seconds over which clients are told of a loss.
const lossSpread = 4

// CheckInterval is how often the node checks whether it can still deliver messages.
// Package fabric sends a test message through NATS every second and waits up to 3 seconds
// for it (CanaryTimeout). Clients are therefore notified within 5 seconds of a failure.
const CheckInterval = 200 * time.Millisecond

// otherMembers implements fabric.Config.Members. It uses the saved ring until the membership has been
// opened. A node that starts alone has no other members even before it has a ring.
func (br *Broker) otherMembers(startsAlone bool) map[string]bool {
	view := br.deps.Standing.LastRing()
	if m := br.deps.Member(); m != nil {
		view = m.View()
	}
	nodes := view.State.GetNodes()
	if len(nodes) == 0 && !startsAlone {
		return nil
	}
	others := make(map[string]bool, len(nodes))
	for _, record := range nodes {
		if record.GetId() != br.env.Node && !record.GetNatsClient() {
			others[record.GetId()] = !membership.HasGone(record)
		}
	}
	return others
}

// isClientRoute reports whether an address is the unused route port of a client node.
func (br *Broker) isClientRoute(address string) bool {
	m := br.deps.Member()
	return m != nil &&
		slices.ContainsFunc(m.View().State.GetNodes(), func(n *clusterv1.Node) bool {
			return n.GetNatsClient() && n.GetNatsRoute() == address
		})
}

// lossLoop tells the clients of the messages that the node has missed and cannot fetch. It waits for
// the end of a NATS outage, because the new subscriptions of disconnected clients would fail.
func (br *Broker) lossLoop(ctx context.Context) {
	for range ticks.Each(ctx, CheckInterval) {
		if br.fabric.Ready() != nil {
			continue
		}
		system := br.deps.System()
		if br.fabric.Live().TakeDirectLosses() {
			system.ReportInterruption() // no channel has a gap, and the recipients are unknown
		}
		isAffected, hasGaps := br.fabric.Live().TakeLosses(), system.TakeGaps()
		if isAffected == nil && !hasGaps {
			continue
		}
		conns := system.Snapshot()
		if isAffected == nil {
			conns = slices.DeleteFunc(conns, (*actors.Conn).CanMove) // they have already been told
		}
		drain.ForEachPaced(ctx, conns, max(drain.MinRate, float64(len(conns))/lossSpread), func(c *actors.Conn) {
			c.ReportLoss(isAffected)
		})
	}
}

// linkTroubles reports the broken links. Both ends use the same words, so "hawser doctor" merges their findings.
func (br *Broker) linkTroubles() (all []*clusterv1.Trouble) {
	for _, other := range br.fabric.BrokenLinks() {
		all = append(all, &clusterv1.Trouble{
			What:    peers.LinkError(br.env.Node, other).Error(),
			Runbook: checkup.NodeLinkRunbook,
		})
	}
	return all
}
