package node

import (
	"context"
	"errors"
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/cluster/membership"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// degradeInterval is how often the node checks whether it can still deliver messages.
// Package fabric sends a test message through NATS every second and waits up to 3 seconds
// for it (CanaryTimeout). Clients are therefore notified within 5 seconds of a failure.
const degradeInterval = 200 * time.Millisecond

// degradeLoop notifies clients when this node becomes unable to deliver messages, and again
// when the node recovers. The response from /readyz gives operators the cause.
func (n *Node) degradeLoop(ctx context.Context) {
	told := n.conditions.New(conditions.Kind{Began: "node is degraded; clients stay connected and have been notified", Over: "node is no longer degraded; clients have been notified",
		Brief: "node was degraded briefly; clients were notified", Grace: conditions.DefaultGrace}, "node", n.member.Self)
	headless := n.conditions.New(conditions.Kind{Began: "the cluster has no leader; the placement ring cannot change",
		Over: "the cluster has a leader again", Grace: conditions.DefaultGrace}, "node", n.member.Self)
	var now home.Condition
	for at := range ticks.Each(ctx, degradeInterval) {
		n.system.SetAtRisk(n.fabric.AtRisk())
		why := n.brokerErr()
		if n.pause.isSettling(at, why) {
			continue
		}
		now = now.Update(at, why == nil, n.member.IsEvicted())
		if _, led := n.leader.ID(); led || why != nil && n.member.Group == nil { // a non-voter can only detect a leader through NATS
			headless.Report(nil)
		} else {
			headless.Report(errLeaderless)
		}
		reason := now.Reason
		if outage := n.historyOutage(); reason == "" && outage != nil {
			reason, why = actors.DegradedHistory, outage
		}
		if reason != n.system.Degraded() {
			n.system.SetDegraded(reason != "", reason)
			told.Report(degradedError(reason, why), "reason", reason, "connections", n.system.Conns())
		}
	}
}

var errLeaderless = errors.New("run \"hawser raft servers\" to check that a majority of the voters are running and can reach each other")

// degradedError returns the error that explains a degraded state, or nil if the node is not
// degraded.
func degradedError(reason string, fabric error) error {
	switch {
	case reason == "":
		return nil
	case reason == home.DegradedEvicted:
		return membership.ErrEvicted
	}
	return fabric
}
