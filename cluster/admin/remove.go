package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// A node can be a member of three groups: the ring, the Raft group and the embedded
// JetStream cluster. removeNode orders its steps so that an interrupted removal does not
// lose data. First, the stream replicas move off the node's NATS server. Then the node is
// removed from the ring, and finally it loses its Raft and JetStream votes.

// These timeouts limit how long a removal request waits, first for the stream replicas to
// move and then for the NATS server to be removed.
const (
	evacuateTimeout    = 8 * time.Second
	natsRemovalTimeout = 4 * time.Second
)

func (s *Server) removeNode(c *call) (any, error) {
	var input api.RemoveNode
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	v, unlock, err := c.lockMembers()
	if err != nil {
		return nil, err
	}
	defer unlock()
	id := c.r.PathValue("id")
	n := c.view.Node(id)
	if n != nil && len(c.view.State.GetNodes()) == 1 {
		return nil, api.Errorf(api.ReasonConflict,
			"%s is the only node in the cluster, so removing it would destroy the ring and the streams; "+
				"to migrate to another machine, add that machine first; to shut down the cluster, stop the process", id)
	}
	if n == nil && s.hasNATSServer(id) {
		return s.finishNATSRemoval(c, id, input.Abandon), nil
	}
	if n == nil && c.isRepeatedRemoval(input) {
		return c.okOutcome(), nil
	}
	cmd := &clusterv1.Command{
		Body: &clusterv1.Command_RemoveNode{
			RemoveNode: &clusterv1.RemoveNode{Id: id, Force: input.Force || s.isDrained(n)},
		},
	}
	if err := s.checkRemoval(c, v, cmd, id); err != nil {
		return nil, err
	}
	if id == s.cfg.NodeID {
		// The heartbeat that reports the end of the drain may not have reached a new voter yet.
		input.Force = cmd.GetRemoveNode().GetForce()
		if relayed, err := s.removeLeader(c, input); relayed || err != nil {
			return nil, err
		}
	}
	if err := s.evacuateNATS(c, id, input.Abandon, c.dryRun()); err != nil {
		return nil, err
	}
	if !c.dryRun() { // another node may have failed while the replicas moved
		if err := c.checkQuorumsWithout(v, id); err != nil {
			return nil, err
		}
	}
	outcome, err := s.removeMember(c, v, cmd, n)
	if err != nil || outcome.DryRun {
		return outcome, err
	}
	if pending := s.removeNATSServer(c.r.Context(), id, input.Abandon); pending != "" {
		outcome.Message += "; the node's NATS server is still a member of JetStream, " +
			"and the leader will remove it as soon as possible: " + pending
	}
	return outcome, nil
}

// removeMember removes a node from the ring and from the Raft group. No node can register in between.
func (s *Server) removeMember(c *call, v *Voter, cmd *clusterv1.Command, n *clusterv1.Node) (*api.Outcome, error) {
	end, err := v.Members.BeginRemoval(c.r.Context())
	if err != nil {
		return nil, err
	}
	defer end()
	outcome, err := c.submitCommand(cmd)
	if err != nil || outcome.DryRun {
		return outcome, err
	}
	said := []string{"the node needs a new join token to rejoin"}
	if ring.IsCore(n) && slices.ContainsFunc(c.view.State.GetNodes(), (*clusterv1.Node).GetNatsClient) {
		said = append(said, "the leader will make another node a core node")
	}
	if err := s.removeVoter(c, cmd.GetRemoveNode().GetId()); err != nil {
		said = append(said,
			fmt.Sprintf("the node is still in the Raft group, and the autopilot will remove it: %v", err))
	}
	outcome.Message = strings.Join(said, "; ")
	return outcome, nil
}

// isRepeatedRemoval reports whether an earlier attempt of this request has removed the node. The
// response is often lost if that node has forwarded the request, because its connections to the
// other nodes end with the removal. removeLeader may have set Force in that attempt.
func (c *call) isRepeatedRemoval(input api.RemoveNode) bool {
	defer func(asked any) { c.detail = asked }(c.detail)
	if c.isRetry(c.actor.Name) {
		return true
	}
	input.Force = true
	c.detail = input
	return c.isRetry(c.actor.Name)
}

// removeLeader transfers leadership to another node and forwards the request to the new
// leader, because a leader cannot complete its own removal. A dry run only checks that a
// successor exists.
func (s *Server) removeLeader(c *call, input api.RemoveNode) (relayed bool, err error) {
	id, v := s.cfg.NodeID, s.voterIfLeader()
	if v == nil {
		return false, errNotLeader
	}
	if !c.dryRun() { // a request that will be rejected must not transfer leadership
		if err := s.evacuateNATS(c, id, input.Abandon, true); err != nil {
			return false, err
		}
	}
	leader, err := v.RaftNode.HandOver(c.r.Context(), c.dryRun())
	if errors.Is(err, placement.ErrNoSuccessor) {
		return false, api.Errorf(api.ReasonConflict, "%s is the leader and no other node can take over: %s",
			id, explainNoSuccessor(c.view, id))
	}
	if err != nil || c.dryRun() {
		return false, err
	}
	body, err := json.Marshal(input)
	if err != nil {
		return false, err
	}
	c.r.Body, c.r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	c.r.Header.Set("Content-Type", "application/json")
	c.sentTo = leader
	return true, c.relayToLeader(leader, c.view.Node(leader).GetAdminUrl())
}

// explainNoSuccessor explains why no node can replace the leader and how to fix the
// problem.
func explainNoSuccessor(view *ring.View, leader string) string {
	isSuccessor := func(n *clusterv1.Node) bool { return n.GetId() != leader && n.GetVoterEligible() }
	if slices.ContainsFunc(view.State.GetNodes(), isSuccessor) {
		return "all other eligible voters are stopped, leaving or unreachable; " +
			"start one of them, and run hawser raft servers to check its health"
	}
	return "no other node is eligible to vote; restart a node with cluster.voter set to true, " +
		"or add a node using a join token that allows voting (hawser token join)"
}

// isDrained reports whether a draining node has no sessions left. Such a node can be
// removed without the force option.
func (s *Server) isDrained(n *clusterv1.Node) bool {
	h := s.statusByNode()[n.GetId()].Heartbeat
	isCurrent := h != nil && h.GetIncarnation() == n.GetIncarnation()
	isEmpty := h.GetSessions() == 0 && h.GetMovesPending() == 0
	return n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING && isCurrent && isEmpty
}

// checkRemoval verifies that the ring's rules and the quorums allow the removal. It
// does not change any state.
func (s *Server) checkRemoval(c *call, v *Voter, cmd *clusterv1.Command, id string) error {
	_, result, err := c.applyToState(c.view.State, proto.CloneOf(cmd))
	if err == nil {
		_, err = c.toOutcome(cmd, result)
	}
	c.result = nil // the result was only simulated
	if err != nil {
		return err
	}
	return c.checkQuorumsWithout(v, id)
}

// checkQuorumsWithout returns an error if a quorum would not survive the removal of a node.
func (c *call) checkQuorumsWithout(v *Voter, id string) error {
	members, _, err := v.Members.Servers()
	if err != nil {
		return err
	}
	return c.checkQuorums(v, members, id, lossOfNode)
}

// removeVoter removes a node from the Raft group, so that it no longer counts toward the
// quorum.
func (s *Server) removeVoter(c *call, id string) error {
	v := s.voterIfLeader()
	if v == nil {
		return errNotLeader
	}
	members, index, err := v.Members.Servers()
	if err != nil || !slices.ContainsFunc(members, func(m placement.Server) bool { return m.ID == id }) {
		return err
	}
	return v.Members.Remove(c.r.Context(), id, index)
}

// evacuateNATS moves the stream replicas off a node's NATS server.
func (s *Server) evacuateNATS(c *call, id string, abandon, dry bool) error {
	if s.deps.Servers == nil {
		return nil
	}
	timeout := evacuateTimeout
	if c.r.Header.Get(headerForwarded) != "" { // respond before the forwarding node reports the leader as silent
		timeout = min(timeout, s.cfg.Timeout/forwardTimeoutDivisor*9/10)
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), timeout)
	defer cancel()
	return s.deps.Servers.Free(ctx, id, abandon, dry)
}

// removeNATSServer removes a node's NATS server from JetStream after the node has left the
// cluster. If the server cannot be removed yet, it returns the reason.
func (s *Server) removeNATSServer(ctx context.Context, id string, abandon bool) (pending string) {
	if s.deps.Servers == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, natsRemovalTimeout)
	defer cancel()
	return s.deps.Servers.Expel(ctx, id, abandon)
}

// hasNATSServer reports whether a node's NATS server is still a member of JetStream.
func (s *Server) hasNATSServer(id string) bool {
	return s.deps.Servers != nil && s.deps.Servers.Counts(id)
}

// finishNATSRemoval continues the removal of a node that has left the ring but whose NATS
// server is still a member of JetStream.
func (s *Server) finishNATSRemoval(c *call, id string, abandon bool) *api.Outcome {
	outcome := c.okOutcome()
	if outcome.DryRun {
		return outcome
	}
	if pending := s.removeNATSServer(c.r.Context(), id, abandon); pending != "" {
		outcome.Message = "the node's NATS server is still a member of JetStream: " + pending
	}
	c.result = outcome
	return outcome
}
