package ring

import (
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// startDrain marks a node as draining, which removes the node's points from the ring. The
// node finds the drain in its record and moves the sessions itself, so a drain survives a
// change of leader.
func (ch *change) startDrain(b *clusterv1.StartDrain) outcome {
	n := ch.node(b.GetId())
	if n == nil {
		return nodeNotFound(b.GetId())
	}
	if o := firstFailure(ch.checkDrain(b.GetDrain()), checkText("reason", b.GetReason())); !o.ok() {
		return o
	}
	switch n.GetState() {
	case clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_JOINING:
	case clusterv1.NodeState_NODE_STATE_DRAINING:
		return ch.changeDrain(n, b)
	default:
		return conflictOutcome("cannot drain node %s: it is down or has left the cluster", n.GetId())
	}
	edited := ch.editNode(n.GetId())
	ch.setState(edited, clusterv1.NodeState_NODE_STATE_DRAINING, b.GetReason())
	edited.Drain = proto.CloneOf(b.GetDrain())
	if !slices.ContainsFunc(ch.state.GetNodes(), Placeable) {
		return conflictOutcome("cannot drain node %s: no other node can accept its sessions; add a node or raise another node's weight first. If you stop this node instead, its clients are asked to reconnect later", n.GetId())
	}
	ch.closeTransfers(n.GetId())
	return done
}

// changeDrain updates the rate or deadline of a drain in progress.
func (ch *change) changeDrain(n *clusterv1.Node, b *clusterv1.StartDrain) outcome {
	if under := n.GetDrain().GetId(); under != b.GetDrain().GetId() {
		return conflictOutcome("node %s is already draining (drain %s); cancel that drain first, or specify its ID to update it", n.GetId(), under)
	}
	if proto.Equal(n.GetDrain(), b.GetDrain()) {
		return unchanged
	}
	ch.editNode(n.GetId()).Drain = proto.CloneOf(b.GetDrain())
	return done
}

func (ch *change) checkDrain(d *clusterv1.Drain) outcome {
	if o := checkID("drain", d.GetId()); !o.ok() {
		return o
	}
	if d.GetRate() > MaxRate {
		return invalidOutcome("rate %d: must be at most %d sessions per second, or 0 for the default (2%% of the sessions per second, but at least 50 per second)", d.GetRate(), MaxRate)
	}
	if at := d.GetDeadlineMs(); at != 0 && at <= ch.now {
		return invalidOutcome("deadline_ms %d is in the past (current time %d); use a later time, or 0 for no deadline", at, ch.now)
	}
	return done
}

// cancelDrain returns a draining node to the ring. Sessions that have already moved do not
// move back.
func (ch *change) cancelDrain(b *clusterv1.CancelDrain) outcome {
	n := ch.node(b.GetId())
	switch {
	case n == nil:
		return nodeNotFound(b.GetId())
	case n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE:
		return unchanged
	case n.GetState() != clusterv1.NodeState_NODE_STATE_DRAINING:
		return conflictOutcome("node %s is not draining; if it is down or has left the cluster, start the node to bring it back", n.GetId())
	}
	ch.setState(ch.editNode(n.GetId()), clusterv1.NodeState_NODE_STATE_ACTIVE, "drain cancelled")
	return done
}
