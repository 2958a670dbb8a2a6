package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// ErrNoSuccessor is returned by HandOver if no other node can become the leader.
var ErrNoSuccessor = errors.New("placement: no other node can become the leader")

// handOverPoll is how often HandOver checks the progress of the node that is becoming the
// leader.
const handOverPoll = 20 * time.Millisecond

// HandOver makes another node the leader and returns that node's ID. Unlike
// TransferLeadership, it first promotes a node to voter if there is no suitable voter.
// Autopilot is paused during the handover, because it would undo the promotion. If "dry" is
// true, HandOver chooses the node but does not make any changes.
//
// HandOver blocks until this node follows the new leader or ctx is done. It can fail with
// ErrNoSuccessor or with any error that Propose returns.
func (g *Group) HandOver(ctx context.Context, dry bool) (leader string, err error) {
	return g.HandOverExcept(ctx, dry, nil)
}

// HandOverExcept is like HandOver, but never chooses one of the excluded nodes.
func (g *Group) HandOverExcept(ctx context.Context, dry bool, excluded []string) (leader string, err error) {
	if !g.autopilot.acquire(ctx) {
		return "", context.Cause(ctx)
	}
	defer g.autopilot.release()
	for {
		leader, err = g.tryHandOver(ctx, dry, excluded)
		// A busy successor can lose its lease at once, and this node can win the next election.
		if err != nil || leader != g.cfg.NodeID {
			return leader, err
		}
	}
}

// tryHandOver transfers the leadership once and returns the next leader, which may be this node again.
func (g *Group) tryHandOver(ctx context.Context, dry bool, excluded []string) (leader string, err error) {
	if !g.IsLeader() {
		return "", g.notLeader()
	}
	servers, _, err := g.Servers()
	if err != nil {
		return "", err
	}
	members, reasons := g.checkMembers(ctx, servers)
	members = slices.DeleteFunc(members, func(m member) bool {
		return reasons[m.ID] == reasonSilent || slices.Contains(excluded, m.ID)
	})
	next, found := chooseSuccessor(members, g.View())
	switch {
	case !found:
		return "", ErrNoSuccessor
	case dry:
		return next.ID, nil
	}
	if !next.Voter {
		if err := g.promoteWhenCurrent(ctx, next); err != nil {
			return "", err
		}
	}
	term := g.raft.CurrentTerm()
	if err := g.TransferLeadership(ctx, next.ID); err != nil {
		return "", fmt.Errorf("%w: %w", ErrBusy, err) // the leadership transfer is safe to retry
	}
	return g.awaitLeaderAfter(ctx, term)
}

// awaitLeaderAfter waits until the leader of a later term accepts commands, and returns its ID.
func (g *Group) awaitLeaderAfter(ctx context.Context, term uint64) (leader string, err error) {
	err = ticks.Await(ctx, handOverPoll, func() bool {
		if g.raft.CurrentTerm() <= term {
			return false
		}
		leader, _ = g.Leader()
		if leader == g.cfg.NodeID {
			return g.IsLeader()
		}
		// A new leader accepts commands once it has committed an entry in its own term.
		return leader != "" && g.hasCommittedInTerm()
	})
	return leader, err
}

// hasCommittedInTerm reports whether this node has a committed entry from the current term.
func (g *Group) hasCommittedInTerm() bool {
	var entry raft.Log
	return g.store.GetLog(g.raft.CommitIndex(), &entry) == nil && entry.Term == g.raft.CurrentTerm()
}

// chooseSuccessor returns the node that can become the leader soonest. In order of
// importance, it prefers nodes that are healthy, are voters, are standbys, are active in the
// ring, and are up to date. If a standby is chosen, it may still be catching up with the log.
//
// A node that has just restarted is healthy, but raft can wait for 10 seconds before it sends that
// node the missing entries. A transfer to it would time out.
func chooseSuccessor(members []member, view *ring.View) (next member, found bool) {
	able := slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		isFailedVoter := m.Voter && !m.Healthy
		return m.Leader || isFailedVoter || !m.Eligible || view.Node(m.ID) == nil
	})
	if len(able) == 0 {
		return member{}, false
	}
	active := func(m member) bool { return view.Node(m.ID).GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE }
	return slices.MaxFunc(able, func(a, b member) int {
		return cmp.Or(compareBool(a.Healthy, b.Healthy), compareBool(a.Voter, b.Voter), compareBool(a.Member, b.Member),
			compareBool(active(a), active(b)), compareBool(a.UpToDate, b.UpToDate))
	}), true
}

// promoteWhenCurrent promotes a node to voter once the node has caught up with the log.
// Waiting is necessary because the cluster would lose its quorum if an unreachable node
// became the second voter.
func (g *Group) promoteWhenCurrent(ctx context.Context, m member) error {
	if !m.Member {
		if err := g.AddNonvoter(ctx, m.ID, "", 0); err != nil {
			return err
		}
		m.Member = true
	}
	if err := ticks.Await(ctx, handOverPoll, func() bool {
		answer, err := g.streams.requestStatus(ctx, m.ID, g.cfg.TransportTimeout)
		return g.unhealthyReason(m, answer, err == nil) == ""
	}); err != nil {
		return err
	}
	return g.AddVoter(ctx, m.ID, "", 0)
}
