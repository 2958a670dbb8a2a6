package home

import (
	"maps"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// assignments maps each connection that was asked to move to its destination node.
type assignments[C comparable] struct {
	to      map[C]string
	version uint64 // version of the ring that was last used to check for inactive destination nodes
}

func newAssignments[C comparable]() assignments[C] { return assignments[C]{to: make(map[C]string)} }

// filterUnassigned returns the connections in "all" that have no destination yet. It also
// discards the assignments of closed connections.
func (a *assignments[C]) filterUnassigned(all []C) (queue []C) {
	up := make(map[C]bool, len(all))
	for _, c := range all {
		up[c] = true
		if a.to[c] == "" {
			queue = append(queue, c)
		}
	}
	maps.DeleteFunc(a.to, func(c C, _ string) bool { return !up[c] })
	return queue
}

// removeStranded removes and returns the connections whose destination node is no longer
// active. These connections must be given a new destination, because they would otherwise
// be closed for failing to move.
func (a *assignments[C]) removeStranded(v *ring.View) (stranded []C) {
	if a.version == v.State.GetVersion() {
		return nil
	}
	a.version = v.State.GetVersion()
	maps.DeleteFunc(a.to, func(c C, to string) bool {
		gone := to != "" && v.Node(to).GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE
		if gone {
			stranded = append(stranded, c)
		}
		return gone
	})
	return stranded
}
