package home

import (
	"math"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// tolerance is how far a node's session count may deviate from its share before the node
// starts to compensate. A rebalance uses the same tolerance.
const tolerance = float64(ring.TolerancePermille) / 1000

// serveFraction returns the fraction of incoming clients that the entry node should serve
// itself, from 0 to 1.
//
// A load balancer without weights sends every node the same number of clients. A node with
// a smaller share therefore serves only a proportional part of the clients that it
// receives. The node does so from the very first client, because load reports are several
// seconds old and would correct an imbalance too late.
//
// Load reports then adjust the fraction. A node that is far below its share serves all
// incoming clients. A node above its share serves progressively fewer, and a node at its
// load bound does not serve any.
func (e Entry) serveFraction(v *ring.View) float64 {
	weight, all := v.Weight(e.Self)
	if all == 0 {
		return 0
	}
	share := float64(weight) / float64(all)
	usual := min(1, share*float64(countActive(v)))
	if !e.Known {
		return usual
	}
	has, _ := e.Loads(e.Self)
	due := share * float64(e.totalSessions(v))
	if due < 1 {
		return usual // the load report was made before the first client connected
	}
	bound := float64(v.BoundedLoadPercent())/100 - 1
	// If the load balancer picks nodes at random, a node that should have n sessions
	// typically deviates from that number by about √n.
	fine := min(max(tolerance, 2/math.Sqrt(due)), bound*3/4)
	most := float64(max(has, e.Own))
	switch below := 1 - most/due; {
	case max(most, due) < ring.BoundedLoadFloor:
		return usual // too few sessions to compare shares
	case below > fine:
		return usual + (1-usual)*min(1, (below-fine)/bound)
	}
	if usual < 1 {
		fine = 0 // the node is already passing clients on to other nodes
	}
	then := max(0, e.Own-e.Growth) // this node's session count at the time when the other nodes were counted; the load report may have an older count for this node
	above := float64(then)/due - 1
	return usual * min(1, max(0, (bound-above)/(bound-fine)))
}

// totalSessions returns the number of sessions on all nodes in the ring.
func (e Entry) totalSessions(v *ring.View) (sum int) {
	for _, node := range v.Ring.Nodes() {
		sessions, _ := e.Loads(node)
		sum += sessions
	}
	return sum
}

// countActive returns the number of active nodes. Load balancers send clients only to
// active nodes.
func countActive(v *ring.View) (count int) {
	for _, n := range v.State.GetNodes() {
		if n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
			count++
		}
	}
	return count
}
