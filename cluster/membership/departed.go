package membership

import (
	"cmp"
	"context"
	"slices"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// maxDeparted is the number of departed client nodes above which the oldest is forgotten early. Every ring update
	// carries their records.
	maxDeparted = 64
	// minDeparture is how long such a node can return in any case. The leader must have been running for as long, because
	// the client nodes of a cluster that has been shut down may start after its core nodes.
	minDeparture = time.Hour
)

// nextToForget returns the client node that the leader should remove because it has been shut down for long, or nil.
// A node that is down is never forgotten, because nobody has decided that it should go.
func nextToForget(s *clusterv1.State, now time.Time, uptime time.Duration) *clusterv1.Node {
	departed := slices.DeleteFunc(slices.Clone(s.GetNodes()), func(n *clusterv1.Node) bool {
		isAwaited := slices.Contains(s.GetCore().GetPreferred(), n.GetId())
		return !ring.HasDeparted(n) || isAwaited
	})
	if len(departed) == 0 || uptime < minDeparture || s.GetFrozen() || !ring.HasCoreNodes(s) {
		return nil
	}
	oldest := slices.MinFunc(departed, func(a, b *clusterv1.Node) int {
		return cmp.Compare(a.GetStateSinceMs(), b.GetStateSinceMs())
	})
	patience := ring.ClientForgottenAfter
	if len(departed) > maxDeparted {
		patience = minDeparture
	}
	if now.Sub(time.UnixMilli(oldest.GetStateSinceMs())) < patience {
		return nil
	}
	return oldest
}

// forgetDeparted removes at most one client node. Only the leader may call it.
func (m *Member) forgetDeparted(ctx context.Context, now time.Time, uptime time.Duration) {
	n := nextToForget(m.View().State, now, uptime)
	if n == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err := m.Group.Propose(ctx, &clusterv1.Command{
		Actor:         "node:" + m.Self,
		Automatic:     true,
		IfModifyIndex: n.GetModifyIndex(), // the node may be returning at this moment
		Body:          &clusterv1.Command_RemoveNode{RemoveNode: &clusterv1.RemoveNode{Id: n.GetId()}},
	})
	if err == nil && ring.IsDone(result) { // otherwise, the next call tries again
		m.log.Info("removed a client node that was shut down and has not returned; it needs a join token to rejoin",
			"node", n.GetId(), "stopped", time.UnixMilli(n.GetStateSinceMs()).UTC())
	}
}
