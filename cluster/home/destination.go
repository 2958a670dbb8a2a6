package home

import (
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Counted returns a node's session count from the leader's last load report.
func (l *Loads) Counted(node string) int { return l.sessions[node] }

// Destination chooses a new node for a session during a drain. It adds the session to that
// node's count. It returns "" if no node is accepting sessions.
//
// The session goes to the node that the ring selects, provided that the node has fewer
// sessions than its share after the drain. Otherwise, the session goes to the node with the
// fewest sessions relative to its weight. In a rolling restart, that is the most recently
// restarted node, so the session does not have to move again.
func (l *Loads) Destination(v *ring.View, tenant, session string) string {
	place := v.Place(tenant, session, l.Of)
	to := place.Node
	if to != "" && place.Reason != ring.ReasonPin && l.hasShare(v, to) {
		for _, node := range v.Ring.Nodes() {
			sessions, _ := l.Of(node)
			most := int(v.Node(node).GetMaxSessions())
			if (most == 0 || sessions < most) && l.perWeight(v, node) < l.perWeight(v, to) {
				to = node
			}
		}
	}
	l.RecordSent(to)
	return to
}

// hasShare reports whether the given node already has its share of all sessions in the
// cluster, including the sessions on draining nodes. It returns false if no sessions have
// been counted.
func (l *Loads) hasShare(v *ring.View, node string) bool {
	total := 0
	for _, n := range v.State.GetNodes() {
		if ring.Placeable(n) || n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING {
			total += l.sessions[n.GetId()]
		}
	}
	_, all := v.Weight(node)
	return total > 0 && l.perWeight(v, node) >= float64(total)/float64(all)
}

func (l *Loads) perWeight(v *ring.View, node string) float64 {
	sessions, _ := l.Of(node)
	weight, _ := v.Weight(node)
	return float64(sessions) / float64(max(weight, 1))
}
