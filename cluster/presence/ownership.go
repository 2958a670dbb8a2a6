package presence

import (
	"slices"
	"strconv"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// An ownership determines which node maintains each member list, and which nodes are live,
// according to one view of the ring. It is immutable.
type ownership struct {
	self        string
	view        *ring.View
	live        []string // sorted node IDs; always includes this node
	fingerprint uint64   // hash of the ring and of the live nodes' incarnations
}

func newOwnership(self string, v *ring.View) *ownership {
	c := &ownership{self: self, view: v}
	texts := []string{strconv.FormatUint(v.Ring.Hash(), 16)}
	for _, n := range v.State.GetNodes() {
		if n.GetId() == self || isLive(n) {
			c.live = append(c.live, n.GetId())
			texts = append(texts, n.GetId(), strconv.FormatUint(n.GetIncarnation(), 16))
		}
	}
	if !slices.Contains(c.live, self) {
		c.live = append(c.live, self)
		slices.Sort(c.live)
	}
	c.fingerprint = hashStrings(texts...)
	return c
}

func isLive(n *clusterv1.Node) bool {
	return n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE || n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING
}

func (c *ownership) index() uint64 { return c.view.State.GetModifyIndex() }

// owner returns the node that maintains the session list for k. The ring may be empty, for
// example because all nodes are draining. In that case, owner returns the first live node,
// so that all nodes choose the same owner.
func (c *ownership) owner(k key) string {
	if node, ok := c.view.Ring.Owner(k.ringPosition()); ok {
		return node
	}
	return c.live[0]
}

// hasEnded reports whether the given incarnation of a node has ended, according to the
// ring. It returns false for an unknown node, because that node may have joined in a newer
// version of the ring.
func (c *ownership) hasEnded(node string, incarnation uint64) bool {
	n := c.view.Node(node)
	return n != nil && node != c.self && (n.GetIncarnation() > incarnation || n.GetIncarnation() == incarnation && !isLive(n) && isEnded(n))
}

func isEnded(n *clusterv1.Node) bool {
	return n.GetState() == clusterv1.NodeState_NODE_STATE_DOWN || n.GetState() == clusterv1.NodeState_NODE_STATE_LEFT
}
