package node

import (
	"context"

	"hawser/cluster/membership"
	"hawser/proto/support/ticks"
)

// skipTakenSegments handles the case where an earlier process with the same node ID has
// already written to the journal under the current incarnation number (the node's restart
// count). It skips ahead to an unused number without disconnecting any clients. It returns
// false if the existing journal segment was written by this process.
func (n *Node) skipTakenSegments(ctx context.Context, incarnation uint64) bool {
	j := n.journal()
	if !j.IsTaken(incarnation) {
		return false
	}
	for n.member.Incarnation() == incarnation && !n.member.HasLeft() {
		// Wait while the node is draining or not yet registered. Registering with a new
		// incarnation number now would cancel the drain, or displace another process that
		// is registered under this node ID.
		if n.drainErr() == nil && n.member.Ready() == nil {
			if last, err := j.LastIncarnation(ctx); err == nil {
				n.log.Info("the journal contains records from an earlier node with the same ID; continuing with a higher incarnation number (restart count)", "node", n.member.Self, "incarnation", last)
				if err := n.member.ReregisterAfter(ctx, last); err != nil {
					n.log.Warn("cannot register this node with the cluster again yet; retrying", "node", n.member.Self, "err", err)
				}
				break
			}
		}
		if !ticks.Sleep(ctx, membership.RetryEvery) {
			break
		}
	}
	return true
}
