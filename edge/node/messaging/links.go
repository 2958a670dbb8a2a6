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
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// lossSpread is the number of seconds over which clients are told of a loss.
	lossSpread = 4
	// standAsideInterval is how often a node checks for broken links.
	standAsideInterval = time.Second
	// resignWait limits a transfer of the Raft leadership, which first waits for the status of the
	// unreachable node.
	resignWait = 10 * time.Second
)

// CheckInterval is how often the node checks whether it can still deliver messages.
// Package fabric sends a test message through NATS every second and waits up to 3 seconds
// for it (CanaryTimeout). Clients are therefore notified within 5 seconds of a failure.
const CheckInterval = 200 * time.Millisecond

// StepDownWait limits how long a node waits for other NATS servers to become leaders.
const StepDownWait = 2 * time.Second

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
		br.isReportingLoss.Store(isAffected != nil)
		conns := system.Snapshot()
		if isAffected == nil {
			conns = slices.DeleteFunc(conns, (*actors.Conn).CanMove) // they have already been told
		}
		drain.ForEachPaced(ctx, conns, max(drain.MinRate, float64(len(conns))/lossSpread), func(c *actors.Conn) {
			c.ReportLoss(isAffected)
		})
		br.isReportingLoss.Store(false)
	}
}

// MayLack implements actors.Deps.MayLack.
func (br *Broker) MayLack() bool {
	live := br.fabric.Live()
	return br.fabric.Ready() != nil || live.MayLack() || live.HasLosses() || br.isReportingLoss.Load()
}

// CheckPeers returns once the node knows whether messages are still reaching it. If they are not, MayLack is then true.
func (br *Broker) CheckPeers(ctx context.Context) {
	if !br.MayLack() {
		br.fabric.AwaitPeers(ctx)
	}
}

// standAsideLoop logs broken links. If this node has stopped serving because of one, the loop hands
// its JetStream leader roles to other servers. The node at the other end would otherwise lose its
// history too. Either end gives up the Raft leadership, because the leader must hear both ends to
// take the right one out of the ring.
func (br *Broker) standAsideLoop(ctx context.Context) {
	broken := br.env.Conditions.New(conditions.Kind{
		Began: "this node cannot reach a running node through NATS; check the network between them",
		Over:  "this node can reach all running nodes through NATS again",
	}, "node", br.env.Node)
	resigned := false // only once per failure, because every successor may have a broken link too
	for range ticks.Each(ctx, standAsideInterval) {
		others := br.fabric.BrokenLinks()
		if len(others) == 0 {
			broken.Report(nil)
			resigned = false
			continue
		}
		broken.Report(peers.LinkError(br.env.Node, others[0]), "unreachable", others)
		if !resigned && br.deps.Leader.IsLocal() {
			resign, cancel := context.WithTimeout(ctx, resignWait)
			// If this fails, the next tick tries again.
			resigned = br.deps.Member().ResignLeadership(resign, others...) == nil
			cancel()
		}
		if br.fabric.StandsAside() {
			stepDown, cancel := context.WithTimeout(ctx, StepDownWait)
			_ = br.fabric.Role().StepDown(stepDown) // the next tick tries again
			cancel()
		}
	}
}

// transferLeadershipLoop transfers this node's JetStream leader roles if it has a broken link but keeps serving. NATS has
// no pre-vote, so the unreachable server would otherwise force a new election every few seconds.
func (br *Broker) transferLeadershipLoop(ctx context.Context) {
	var wait time.Duration
	for range ticks.Each(ctx, CheckInterval) {
		if !br.fabric.ShouldTransferLeadership() || br.fabric.StandsAside() {
			wait = 0
			continue
		}
		member := br.deps.Member()
		if member == nil || !br.fabric.Role().IsLeading() {
			ticks.Sleep(ctx, standAsideInterval) // IsLeading lists all streams
			continue
		}
		broken := br.fabric.BrokenLinks()
		reachable := slices.DeleteFunc(runningOthers(member, br.env.Node), func(node string) bool {
			return slices.Contains(broken, node)
		})
		if err := br.fabric.HandOverLeaders(ctx, reachable, StepDownWait); err != nil && br.fabric.Role().IsLeading() {
			br.env.Log.Info("failed to transfer JetStream leadership after a link between core nodes broke; retrying",
				"node", br.env.Node, "err", err)
		}
		wait = handOverBackoff.Next(wait)
		ticks.Sleep(ctx, wait)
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
