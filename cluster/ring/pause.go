package ring

import (
	"cmp"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// MaxPause is how long after announcing a pause a node is exempt from failure detection.
//
// A node announces a pause by registering its current incarnation again with paused_at_ms set.
// Voters of every release store that record unchanged, so a pause needs no new command set.
const MaxPause = 15 * time.Second

// ExemptUntil returns the time before which a node cannot be evicted if it has frozen its connections at the given
// time. It allows for the steps between the announcement of the pause and the freeze.
func ExemptUntil(frozenAt time.Time) time.Time { return frozenAt.Add(MaxPause / 2) }

// IsPaused reports whether n has announced a pause that has neither ended nor expired. The
// answer depends on the node's clock, so the failure detector measures the pause itself.
func IsPaused(n *clusterv1.Node, now time.Time) bool {
	return IsUp(n) && n.GetPausedAtMs() != 0 && now.Sub(time.UnixMilli(n.GetPausedAtMs())).Abs() < MaxPause
}

// MaxAbsent returns how many nodes may be paused or restarted together in a cluster of the given size.
// Even if none of them returns, the leader evicts them instead of freezing the ring.
func MaxAbsent(nodes int, freezePermille uint32) int {
	const neverFreeze = 2 // nodes; see health.Gate.TooMany
	permille := min(cmp.Or(freezePermille, DefaultFreezePermille), DefaultFreezePermille)
	return max(neverFreeze, nodes*int(permille)/1000)
}
