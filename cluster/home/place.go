package home

import (
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Session identifies a session that needs to be placed.
type Session struct {
	Tenant, ID string
	// Node is the session's previous node according to its resume token. It is empty for a
	// new session. The ID of a new session can be any random string.
	Node string
}

// Entry contains the information that an entry node uses to place a connecting client.
type Entry struct {
	Self string
	Own  int // the entry node's current session count
	// HasSession is true if the session is already connected to this node. This happens when a
	// relayed client follows the request to connect directly.
	HasSession bool
	// IsLate is true if this node is too slow to keep its deadlines.
	IsLate bool
	// Loads returns a node's session count from the leader's last report. It also works for
	// the entry node itself. Known is true if the counts of all other nodes are up to date.
	// Growth is an upper bound on the number of clients that this node has accepted since
	// the report. Those clients are included in Own but not in Loads.
	Loads  ring.Load
	Known  bool
	Growth int
	// Sent returns the number of clients that this node has passed on to the given node
	// since the last report.
	Sent func(node string) int
	// Random is a uniformly distributed random number in [0, 1). If the node should serve
	// only a fraction of its incoming clients, Random determines whether it serves this
	// client.
	Random float64
}

// Place returns the node that should serve the client of s, preferring the entry node
// itself. It returns "" if no node accepts sessions.
func (e Entry) Place(v *ring.View, s Session) string {
	switch pin := v.Pinned(s.Tenant, s.ID); {
	case pin != "":
		return pin
	case !e.mayServe(v):
	case e.wasSent(v, s), isRebalanced(v, s), e.HasSession, e.Random < e.serveFraction(v):
		return e.Self
	}
	// A node's share of the ring differs by a few percent from the share that its weight
	// implies. To compensate, pick two candidates and use the one that has received fewer
	// clients relative to its weight.
	one, two := v.Place(s.Tenant, s.ID, e.loadExcludingSelf).Node, v.Place(s.Tenant, s.ID+"/", e.loadExcludingSelf).Node
	if two != e.Self && e.sentPerWeight(v, two) < e.sentPerWeight(v, one) {
		return two
	}
	return one
}

// sentPerWeight returns the number of clients that the entry node has sent to the given
// node, divided by that node's weight.
func (e Entry) sentPerWeight(v *ring.View, node string) float64 {
	weight, _ := v.Weight(node)
	return float64(e.Sent(node)) / float64(max(weight, 1))
}

// mayServe reports whether the entry node accepts new sessions.
func (e Entry) mayServe(v *ring.View) bool {
	record := v.Node(e.Self)
	most := int(record.GetMaxSessions())
	return ring.Placeable(record) && (most == 0 || e.Own < most)
}

// loadExcludingSelf is a ring.Load that reports the entry node as full, so that the ring
// chooses another node.
func (e Entry) loadExcludingSelf(node string) (sessions, most int) {
	sessions, most = e.Loads(node)
	if node == e.Self {
		sessions = max(sessions, 1)
		most = sessions
	}
	return sessions, most
}

// wasSent reports whether the session's previous node sent the client to this node. Such a
// client should not be passed on, because it would have to move a second time.
func (e Entry) wasSent(v *ring.View, s Session) bool {
	if s.Node == "" || s.Node == e.Self || v.Node(e.Self).GetPublicUrl() == v.Node(s.Node).GetPublicUrl() {
		return false // if nodes share a URL, the client could have arrived at any of them
	}
	return v.Node(s.Node).GetState() == clusterv1.NodeState_NODE_STATE_DRAINING
}

// isRebalanced reports whether a rebalance may have invited the client of s to move. Such a
// client is served by whichever node it connects to. If the client were relayed, it would
// be counted as having arrived at its home node, even though it could later end up on any
// node.
func isRebalanced(v *ring.View, s Session) bool {
	return v.State.GetRebalance().GetState() == clusterv1.RebalanceState_REBALANCE_STATE_RUNNING &&
		v.Node(s.Node).GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE
}
