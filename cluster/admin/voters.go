package admin

import (
	"errors"
	"slices"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
)

// memberAttempts limits how often a change of the Raft members starts over, because autopilot or a joining node has
// changed them in the meantime.
const memberAttempts = 4

// memberChange is one attempt to promote, demote or remove a member of the Raft group.
type memberChange struct {
	*call
	voter   *Voter
	node    string
	members []placement.Server
	index   uint64 // of the configuration that lists the members; Raft refuses a change if it is out of date
}

func (s *Server) promoteServer(c *call) (any, error) { return c.changeMember((*memberChange).promote) }
func (s *Server) demoteServer(c *call) (any, error)  { return c.changeMember((*memberChange).demote) }
func (s *Server) removeServer(c *call) (any, error)  { return c.changeMember((*memberChange).remove) }

// changeMember runs a change, which makes all of its checks in a dry run too.
func (c *call) changeMember(change func(*memberChange) (api.RaftDone, error)) (any, error) {
	var input api.RaftMember
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	v, unlock, err := c.lockMembers()
	if err != nil {
		return nil, err
	}
	defer unlock()
	for attempt := 1; ; attempt++ {
		x := &memberChange{call: c, voter: v, node: input.ID}
		if x.members, x.index, err = v.Members.Servers(); err != nil {
			return nil, err
		}
		if input.Index != 0 && input.Index != x.index {
			return nil, api.Errorf(api.ReasonPreconditionFailed,
				"the Raft configuration is at index %d, not %d; run hawser raft servers to review it before you retry",
				x.index, input.Index)
		}
		done, err := change(x)
		if err == nil {
			return done, nil
		}
		if !errors.Is(err, placement.ErrConflict) || attempt == memberAttempts {
			return nil, err
		}
	}
}

func (x *memberChange) isMember() bool {
	return slices.ContainsFunc(x.members, func(m placement.Server) bool { return m.ID == x.node })
}

func (x *memberChange) promote() (done api.RaftDone, err error) {
	unchanged := isVoter(x.members, x.node)
	if !unchanged {
		if err := x.prepareVoter(); err != nil {
			return done, err
		}
	}
	done = raftDone(unchanged, x.dryRun())
	if done.Message, err = x.recordVoterChoice(x.node, true); err != nil || unchanged || x.dryRun() {
		return done, err
	}
	return done, x.voter.Members.AddVoter(x.r.Context(), x.node, x.view.Node(x.node).GetPeerAddr(), x.index)
}

// prepareVoter returns an error unless the node may vote and replicates the log. A node outside the group first
// becomes a member without a vote, because the next commit may already depend on the new voter.
func (x *memberChange) prepareVoter() (err error) {
	n := x.view.Node(x.node)
	switch {
	case n == nil:
		return api.Errorf(api.ReasonNotFound, "node %q not found; it must join the cluster first", access.Clip(x.node))
	case n.GetVoterBarred():
		return api.Errorf(api.ReasonConflict, "%s may not vote, because its join token did not allow it; "+
			"remove the node, and add it again with a new token and without cluster.voter set to false", x.node)
	case !n.GetVoterEligible():
		return api.Errorf(api.ReasonConflict,
			"%s may not vote, because its cluster.voter is false; change that setting and restart the node", x.node)
	case !ring.IsUp(n) || x.departureOf(x.node, lossOfProcess) != "":
		return api.Errorf(api.ReasonConflict, "%s is not running or is about to stop, "+
			"so its vote would lower the failure tolerance; start it first", x.node)
	}
	if !x.isMember() && !x.dryRun() {
		if err := x.voter.Members.AddNonvoter(x.r.Context(), x.node, n.GetPeerAddr(), x.index); err != nil {
			return err
		}
		if x.members, x.index, err = x.voter.Members.Servers(); err != nil {
			return err
		}
	}
	return x.checkHealthy(x.voter, x.node)
}

// checkHealthy returns a temporary error unless a node follows the leader right now.
func (c *call) checkHealthy(v *Voter, id string) error {
	if problem := v.RaftNode.Probe(c.r.Context(), []string{id})[id]; problem != "" {
		return api.Errorf(api.ReasonUnavailable, "%s cannot take that role now, because %s", id, problem)
	}
	return nil
}

func (x *memberChange) demote() (done api.RaftDone, err error) {
	if err := x.checkLoss(); err != nil {
		return done, err
	}
	unchanged := !isVoter(x.members, x.node)
	done = raftDone(unchanged, x.dryRun())
	if done.Message, err = x.recordVoterChoice(x.node, false); err != nil || unchanged || x.dryRun() {
		return done, err
	}
	return done, x.voter.Members.Demote(x.r.Context(), x.node, x.index)
}

func (x *memberChange) remove() (api.RaftDone, error) {
	done := raftDone(false, x.dryRun())
	if err := x.checkLoss(); err != nil || x.dryRun() {
		return done, err
	}
	return done, x.voter.Members.Remove(x.r.Context(), x.node, x.index)
}

// checkLoss returns an error unless the node is a member that the group can do without.
func (x *memberChange) checkLoss() error {
	switch {
	case !x.isMember():
		return api.Errorf(api.ReasonNotFound,
			"%q is not a member of the Raft group; run hawser raft servers to list the members", access.Clip(x.node))
	case x.node == x.s.cfg.NodeID:
		return api.Errorf(api.ReasonConflict, "%s is the leader; run hawser raft transfer first, "+
			"or use hawser node remove, which transfers leadership automatically", x.node)
	}
	return x.checkQuorums(x.voter, x.members, x.node, lossOfVote)
}
