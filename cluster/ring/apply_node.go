package ring

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// registerNode adds a record for a new node, or updates the record of a node that has
// restarted.
func (ch *change) registerNode(b *clusterv1.RegisterNode) outcome {
	requested := b.GetNode()
	if o := checkNode(requested); !o.ok() {
		return o
	}
	if requested.GetIncarnation() == 0 {
		return invalidOutcome("node %s has incarnation 0: the incarnation must be at least 1", requested.GetId())
	}
	if have := ch.state.GetCommandSet(); requested.GetCommandSet() < have {
		return unsupportedOutcome("node %s supports command set %d, but the cluster uses %d; upgrade the node", requested.GetId(), requested.GetCommandSet(), have)
	}
	if old := ch.node(requested.GetId()); old != nil {
		return ch.renewNode(old, requested, b.GetJoining())
	}
	if n := len(ch.state.GetNodes()); n >= MaxNodes {
		return invalidOutcome("the limit of %d nodes has been reached; remove nodes that have left the cluster", n)
	}
	return ch.addNode(b)
}

// addNode creates the record of a new node and consumes its join token, if any.
func (ch *change) addNode(b *clusterv1.RegisterNode) outcome {
	n := proto.CloneOf(b.GetNode())
	n.VoterBarred = false
	if id := b.GetJoinToken(); id != "" {
		token, o := ch.useToken(id)
		if !o.ok() {
			return o
		}
		n.VoterBarred = !token.GetVoter()
	}
	n.VoterEligible = n.GetVoterEligible() && !n.GetVoterBarred()
	n.JoinedMs = ch.now
	n.NatsClient = n.GetNatsClient() && ch.state.GetCore() != nil
	ch.startNode(n, b.GetJoining())
	return done
}

// startNode stores the record of a starting node. The node's state is JOINING if "joining"
// is true, and ACTIVE otherwise.
func (ch *change) startNode(n *clusterv1.Node, joining bool) {
	n.HealthPermille = cmp.Or(n.GetHealthPermille(), HealthyPermille)
	to := clusterv1.NodeState_NODE_STATE_ACTIVE
	if joining {
		to = clusterv1.NodeState_NODE_STATE_JOINING
	}
	ch.setState(n, to, n.GetReason())
	ch.putNode(n)
	ch.closeTransfers(n.GetId())
}

// renewNode handles the registration of a node that already has a record. A higher
// incarnation indicates a restart. The same incarnation from the same address indicates a
// retry. Any other registration is rejected, because it was either delayed or sent by a
// second machine with the same ID.
func (ch *change) renewNode(old, requested *clusterv1.Node, joining bool) outcome {
	same := requested.GetIncarnation() == old.GetIncarnation() && requested.GetPeerAddr() == old.GetPeerAddr() && IsUp(old)
	if !same && requested.GetIncarnation() <= old.GetIncarnation() {
		return incarnationConflict(old, requested)
	}
	n := proto.CloneOf(requested)
	n.Weight, n.JoinedMs = old.GetWeight(), old.GetJoinedMs()
	n.VoterBarred, n.NatsClient = old.GetVoterBarred(), old.GetNatsClient()
	n.VoterEligible = n.GetVoterEligible() && !n.GetVoterBarred()
	if !same {
		ch.startNode(n, joining)
		return done
	}
	n.State, n.StateSinceMs, n.Reason, n.Drain = old.GetState(), old.GetStateSinceMs(), old.GetReason(), old.GetDrain()
	n.HealthPermille, n.ModifyIndex = old.GetHealthPermille(), old.GetModifyIndex()
	if proto.Equal(n, old) {
		return unchanged
	}
	ch.putNode(n)
	return done
}

func incarnationConflict(old, requested *clusterv1.Node) outcome {
	id, have := old.GetId(), old.GetIncarnation()
	if IsUp(old) {
		return conflictOutcome("node %s is already registered with incarnation %d at %s, so incarnation %d at %s is rejected: two machines are using the same node ID. Change the ID of one machine, or remove the old node first",
			id, have, old.GetPeerAddr(), requested.GetIncarnation(), requested.GetPeerAddr())
	}
	return conflictOutcome("node %s was last registered with incarnation %d and must register with a higher incarnation, not %d", id, have, requested.GetIncarnation())
}

// IsUp reports whether n is running, that is, whether it is joining, active or draining.
func IsUp(n *clusterv1.Node) bool {
	switch n.GetState() {
	case clusterv1.NodeState_NODE_STATE_JOINING, clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_DRAINING:
		return true
	}
	return false
}

// setNodeState sets a node's state to ACTIVE, DOWN or LEFT.
func (ch *change) setNodeState(b *clusterv1.SetNodeState) outcome {
	n := ch.node(b.GetId())
	if n == nil {
		return nodeNotFound(b.GetId())
	}
	if o := checkText("reason", b.GetReason()); !o.ok() {
		return o
	}
	if n.GetIncarnation() != b.GetIncarnation() {
		return conflictOutcome("node %s has restarted: its incarnation is %d, but the command is for incarnation %d", n.GetId(), n.GetIncarnation(), b.GetIncarnation())
	}
	if n.GetState() == b.GetState() {
		return unchanged
	}
	if o := checkTransition(n, b.GetState()); !o.ok() {
		return o
	}
	if ch.automatic && ch.state.GetFrozen() && b.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
		return ch.frozenConflict() // freezing blocks only evictions; a node may still leave the cluster voluntarily
	}
	ch.setState(ch.editNode(n.GetId()), b.GetState(), b.GetReason())
	if ch.automatic && b.GetState() == clusterv1.NodeState_NODE_STATE_DOWN && ch.emptiedRing() {
		return conflictOutcome("cannot evict node %s: it is the last node that accepts sessions", n.GetId())
	}
	ch.closeTransfers(n.GetId())
	return done
}

// checkTransition checks whether SetNodeState may move n to the given state. Only
// StartDrain and CancelDrain switch between ACTIVE and DRAINING. A node in the LEFT state
// can return only by registering again.
func checkTransition(n *clusterv1.Node, to clusterv1.NodeState) outcome {
	from := n.GetState()
	switch to {
	case clusterv1.NodeState_NODE_STATE_ACTIVE:
		if from == clusterv1.NodeState_NODE_STATE_DRAINING {
			return conflictOutcome("node %s is draining; cancel the drain to make it active", n.GetId())
		}
		if from == clusterv1.NodeState_NODE_STATE_LEFT {
			return conflictOutcome("node %s has left the cluster; start it again to make it active", n.GetId())
		}
		return done
	case clusterv1.NodeState_NODE_STATE_DOWN:
		if from == clusterv1.NodeState_NODE_STATE_LEFT {
			return conflictOutcome("cannot mark node %s as down: it has already left the cluster", n.GetId())
		}
		return done
	case clusterv1.NodeState_NODE_STATE_LEFT:
		return done
	}
	return invalidOutcome("state %d: must be ACTIVE, DOWN or LEFT; use the drain command to start a drain", to)
}

func (ch *change) frozenConflict() outcome {
	return conflictOutcome("the ring is frozen (%s); until it is unfrozen, only an operator can change it", ch.state.GetFrozenReason())
}

// setWeight changes a node's weight. Existing sessions stay on their nodes.
func (ch *change) setWeight(b *clusterv1.SetWeight) outcome {
	n := ch.node(b.GetId())
	if n == nil {
		return nodeNotFound(b.GetId())
	}
	if o := checkWeight(b.GetWeight()); !o.ok() {
		return o
	}
	if n.GetWeight() == b.GetWeight() {
		return unchanged
	}
	ch.editNode(n.GetId()).Weight = b.GetWeight()
	if ch.emptiedRing() {
		return conflictOutcome("node %s is the last node that accepts sessions; raise another node's weight first", n.GetId())
	}
	return done
}

// setHealth changes the health of several nodes atomically. Entries for nodes that have
// been removed or restarted are ignored. If any value is invalid, the whole command is
// rejected.
func (ch *change) setHealth(b *clusterv1.SetHealth) outcome {
	for _, h := range b.GetNodes() {
		if o := firstFailure(checkHealth(h.GetHealthPermille()), checkText("reason", h.GetReason())); !o.ok() {
			return o
		}
	}
	if ch.automatic && ch.state.GetFrozen() {
		return ch.frozenConflict()
	}
	changed := false
	for _, h := range b.GetNodes() {
		n := ch.node(h.GetId())
		if n == nil || n.GetIncarnation() != h.GetIncarnation() || n.GetHealthPermille() == h.GetHealthPermille() {
			continue
		}
		edited := ch.editNode(h.GetId())
		edited.HealthPermille, edited.Reason = h.GetHealthPermille(), h.GetReason()
		changed = true
	}
	if !changed {
		return unchanged
	}
	if ch.emptiedRing() {
		return conflictOutcome("after this health change, no node would be able to accept sessions")
	}
	return done
}

// removeNode deletes a node's record and all pins to that node.
func (ch *change) removeNode(b *clusterv1.RemoveNode) outcome {
	n := ch.node(b.GetId())
	if n == nil {
		return nodeNotFound(b.GetId())
	}
	serving := n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE || n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING
	if serving && !b.GetForce() {
		return conflictOutcome("node %s can still have sessions; drain it, wait until it counts as failed, "+
			"or set \"force\" to true", n.GetId())
	}
	if o := ch.releaseCore(n); !o.ok() {
		return o
	}
	ch.deleteNode(n.GetId())
	if pins := ch.state.GetPins(); slices.ContainsFunc(pins, pinnedTo(n.GetId())) {
		ch.state.Pins = slices.DeleteFunc(slices.Clone(pins), pinnedTo(n.GetId()))
	}
	ch.closeTransfers(n.GetId())
	return done
}

func pinnedTo(node string) func(*clusterv1.Pin) bool {
	return func(p *clusterv1.Pin) bool { return p.GetNode() == node }
}
