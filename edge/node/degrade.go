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

// degradeEvery is the time between two looks. With fabric's CanaryTimeout of
// 3 s and its interval of 1 s, clients are told within 5 s of a fault.
const degradeEvery = 200 * time.Millisecond

// degradeLoop tells clients when this node cannot deliver, and when it can
// again. Readiness has the details for operators.
func (n *Node) degradeLoop(ctx context.Context) {
	told := n.lasting.New(conditions.Kind{Began: "degraded: connections stay, clients are told", Over: "no longer degraded; clients are told",
		Brief: "degraded for a moment; clients were told", Grace: conditions.DefaultGrace}, "node", n.member.Self)
	headless := n.lasting.New(conditions.Kind{Began: "the cluster has no leader: the ring stays as it is, and nobody can change it",
		Over: "the cluster has a leader again", Grace: conditions.DefaultGrace}, "node", n.member.Self)
	var now home.Condition
	for at := range ticks.Each(ctx, degradeEvery) {
		why := n.works()
		now = now.Look(at, why == nil, n.member.IsEvicted())
		if _, led := n.leader.ID(); led || why != nil && n.member.Group == nil { // without NATS a node that is no voter hears of none
			headless.Report(nil)
		} else {
			headless.Report(errHeadless)
		}
		reason := now.Reason
		if outage := n.historyOutage(); reason == "" && outage != nil {
			reason, why = actors.DegradedHistory, outage
		}
		if reason != n.system.Degraded() {
			n.system.SetDegraded(reason != "", reason)
			told.Report(whyDegraded(reason, why), "reason", reason, "connections", n.system.Conns())
		}
	}
}

var errHeadless = errors.New("are more than half of the voters up, and do they reach each other? See hawser raft servers")

// whyDegraded is nil while the node is not degraded for its clients.
func whyDegraded(reason string, fabric error) error {
	switch {
	case reason == "":
		return nil
	case reason == home.DegradedEvicted:
		return membership.ErrEvicted
	}
	return fabric
}
