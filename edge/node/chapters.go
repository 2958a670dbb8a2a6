package node

import (
	"context"

	"hawser/cluster/membership"
	"hawser/proto/support/ticks"
)

// skipTakenChapters handles an incarnation whose chapter in the journal was written by an
// earlier process with this node's id. It begins an incarnation after all such chapters, and
// the clients stay connected. It returns false if the chapter is this process's own.
func (n *Node) skipTakenChapters(ctx context.Context, incarnation uint64) bool {
	j := n.journal()
	if !j.IsTaken(incarnation) {
		return false
	}
	for n.member.Incarnation() == incarnation && !n.member.HasLeft() {
		// A new incarnation would end a drain, or displace a process that has the record.
		if n.drains() == nil && n.member.Ready() == nil {
			if last, err := j.LastIncarnation(ctx); err == nil {
				n.log.Info("the journal has chapters of an earlier node with this id; continuing after them", "node", n.member.Self, "incarnation", last)
				if err := n.member.BeginAfter(ctx, last); err != nil {
					n.log.Warn("the new incarnation is not registered yet; retrying", "node", n.member.Self, "err", err)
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
