package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// The functions in this file are pure.

// Registration returns the command that registers an incarnation of a node. The "attempt"
// string must be unique to the process. Reuse it only to retry a command that has not
// returned a result. The ring caches each result, and the cache entry remains even after
// the node is removed.
func Registration(clusterID string, record *clusterv1.Node, attempt string) *clusterv1.Command {
	return &clusterv1.Command{
		IdempotencyKey: []byte("register/" + digest(fmt.Sprintf("%s/%d/%s", record.GetId(), record.GetIncarnation(), attempt))),
		ClusterId:      clusterID,
		Body:           &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: record}},
	}
}

// isRecordOf reports whether the two records have the same incarnation and peer address.
// The first record may be nil.
func isRecordOf(record, own *clusterv1.Node) bool {
	return record.GetIncarnation() == own.GetIncarnation() && record.GetPeerAddr() == own.GetPeerAddr()
}

// mustSkip reports whether an unregistered process must switch to an incarnation number
// higher than the number in s. s may be nil. The "own" parameter describes the process, and
// "proposed" is true if s may have been created by that process's registration.
//
// An earlier process at the same address must have exited, because the current process is
// now listening on the port. A process at another address may still be running, so that
// process keeps the node ID until it is down or has left.
func mustSkip(s *earlierStart, own *clusterv1.Node, proposed bool) bool {
	switch {
	case s == nil || s.Incarnation < own.GetIncarnation():
		return false
	case s.Gone:
		return true
	}
	return s.PeerAddr == own.GetPeerAddr() && (s.Incarnation > own.GetIncarnation() || !proposed)
}

// joinTime returns when a node became a member, according to the node's last ring. The time
// is in Unix milliseconds and is 0 if there is no ring. If that ring no longer contains the
// node, the result is 1, which is earlier than any real join.
func joinTime(last *ring.View, self string) int64 {
	if last.State.GetClusterId() == "" {
		return 0
	}
	return max(1, last.Node(self).GetJoinedMs())
}

// isSuccessor reports whether s describes another machine that joined under the same ID
// after the node at addr was removed. s may be nil. joinedMs is the joinTime of the removed
// node. Incarnations cannot be used for this comparison, because the new machine starts
// again at incarnation 1.
func isSuccessor(s *earlierStart, joinedMs int64, addr string) bool {
	return s != nil && joinedMs != 0 && s.JoinedMs > joinedMs && s.PeerAddr != addr
}

// shutdownDrain returns the command that drains a node during its shutdown. The record
// parameter is the node's current record in the ring. The command does not need an
// idempotency key, because repeating it has no effect.
func shutdownDrain(node string, incarnation uint64, record *clusterv1.Node, rate int, deadline time.Time) *clusterv1.Command {
	drain := &clusterv1.Drain{Id: fmt.Sprintf("stop-%d", incarnation), Rate: uint32(rate), DeadlineMs: deadline.UnixMilli(), Leave: true}
	if record.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING {
		drain.Id = record.GetDrain().GetId() // continue the drain that an operator started, and leave the cluster when it ends
	}
	return &clusterv1.Command{
		Body: &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{
			Id: node, Reason: "the process is shutting down", Drain: drain}},
	}
}

// IsDown reports whether the record marks the given incarnation, or a later one, as down.
// The record may be nil.
func IsDown(record *clusterv1.Node, incarnation uint64) bool {
	return record.GetState() == clusterv1.NodeState_NODE_STATE_DOWN && record.GetIncarnation() >= incarnation
}

// HasGone reports whether a node is down or has left the cluster.
func HasGone(record *clusterv1.Node) bool {
	return record.GetState() == clusterv1.NodeState_NODE_STATE_DOWN || record.GetState() == clusterv1.NodeState_NODE_STATE_LEFT
}

// Forwarder returns the node that forwards publications between a channel's two NATS
// subjects. The forwarder is the active node with the lowest ID or, if no node is active,
// the draining node with the lowest ID. Client nodes come last. The choice depends only
// on the ring, so it does not require a quorum.
func Forwarder(v *ring.View) string {
	for _, isClient := range []bool{false, true} {
		for _, state := range []clusterv1.NodeState{clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_DRAINING} {
			first := ""
			for _, r := range v.State.GetNodes() {
				if r.GetState() == state && r.GetNatsClient() == isClient && (first == "" || r.GetId() < first) {
					first = r.GetId()
				}
			}
			if first != "" {
				return first
			}
		}
	}
	return ""
}

// mayPropose reports whether the given node is allowed to submit c. A node may only submit
// commands that register it, drain it, mark it as down or as having left, or report its
// rebalance progress.
func mayPropose(c *clusterv1.Command, node string) bool {
	switch body := c.GetBody().(type) {
	case *clusterv1.Command_RegisterNode:
		return body.RegisterNode.GetNode().GetId() == node
	case *clusterv1.Command_SetNodeState:
		return body.SetNodeState.GetId() == node && HasGone(&clusterv1.Node{State: body.SetNodeState.GetState()})
	case *clusterv1.Command_StartDrain:
		return body.StartDrain.GetId() == node
	case *clusterv1.Command_ReportRebalance:
		return !slices.ContainsFunc(body.ReportRebalance.GetTransfers(), func(t *clusterv1.Transfer) bool { return t.GetFrom() != node })
	}
	return false
}

// isRemoved reports whether the responses of other nodes prove that this node has been
// removed. They do if a response comes from a newer ring that either does not include this
// node or lists another machine under this node's ID. Responses from older rings are
// ignored. addr is this node's peer address.
func isRemoved(answers []hello, last *ring.View, self, addr string) bool {
	state, gone := last.State, false
	for _, h := range answers {
		if h.Cluster != state.GetClusterId() {
			continue
		}
		newer := cmp.Or(cmp.Compare(h.Term, state.GetTerm()), cmp.Compare(h.ModifyIndex, state.GetModifyIndex()))
		if h.You != nil {
			return newer > 0 && isSuccessor(h.You, joinTime(last, self), addr)
		}
		gone = gone || newer > 0 || newer == 0 && last.Node(self) == nil
	}
	return gone
}

// adminURLs returns the admin URLs of all nodes in the ring except the node whose ID is
// "self".
func adminURLs(v *ring.View, self string) (urls []string) {
	for _, n := range v.State.GetNodes() {
		if n.GetId() != self && n.GetAdminUrl() != "" {
			urls = append(urls, n.GetAdminUrl())
		}
	}
	return urls
}
