package membership

import (
	"cmp"
	"errors"

	clusterv1 "hawser/proto/cluster/v1"
)

// Errors returned by Ready.
var (
	ErrEvicted    = errors.New("node: this node has been evicted from the cluster")
	errOutside    = errors.New("node: not in the cluster yet")
	errLeft       = errors.New("node: this node has left the ring; restart the node to register it again")
	errSuperseded = errors.New("node: the ring lists another process with this node.id; run hawser node ls for details")
)

// Ready returns nil if the node is in the ring. Otherwise, it returns an error that
// explains why the node must not receive clients. Ready uses the last known ring, so it
// does not require a quorum.
func (m *Member) Ready() error {
	if m.IsRemoved() {
		return ErrRemoved
	}
	own := m.Record()
	err := checkInRing(m.View().Node(m.Self), own, m.proposed.Load() == own.GetIncarnation(), m.wasGone.Load())
	if errors.Is(err, errOutside) {
		return cmp.Or(m.NATSCheckError(), err)
	}
	return err
}

// checkInRing returns nil if the record shows that this process is in the ring. The record
// may be nil. The "own" parameter describes this process, and "proposed" is true if the
// process has tried to register its incarnation. wasGone is true if another node reported
// the previous incarnation as DOWN or LEFT.
func checkInRing(record, own *clusterv1.Node, proposed, wasGone bool) error {
	switch {
	case record == nil:
		return errOutside
	case record.GetIncarnation() < own.GetIncarnation():
		// If a node restarts before it is evicted, the ring continues to assign sessions to
		// it. The node must serve those sessions, even if it cannot register because there
		// is no quorum.
		if record.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE && !wasGone {
			return nil
		}
		return errOutside
	case !proposed || !isRecordOf(record, own):
		if HasGone(record) || record.GetPeerAddr() == own.GetPeerAddr() && !proposed {
			return errOutside // the next registration will use a higher incarnation number
		}
		return errSuperseded
	case record.GetState() == clusterv1.NodeState_NODE_STATE_DOWN:
		return ErrEvicted
	case record.GetState() == clusterv1.NodeState_NODE_STATE_LEFT:
		return errLeft
	}
	return nil
}
