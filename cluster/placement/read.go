package placement

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
)

// Consistency specifies how up to date a read must be.
type Consistency uint8

// Consistency levels for Read.
const (
	// Stale reads this member's local state. It works without a quorum.
	Stale Consistency = iota
	// Leader reads the leader's state. During a partition, two nodes may both act as the
	// leader for up to Config.LeaseTimeout.
	Leader
	// Linearizable reads a state that includes every command that completed before the read
	// started. Such a read is as expensive as a write.
	Linearizable
)

// String returns the level's name in the admin API.
func (c Consistency) String() string {
	switch c {
	case Stale:
		return "stale"
	case Leader:
		return "leader"
	case Linearizable:
		return "linearizable"
	default:
		return fmt.Sprintf("consistency %d", uint8(c))
	}
}

// ReadInfo describes how up to date a read is.
type ReadInfo struct {
	Leader string        // the leader as seen by this member; "" if none
	Term   uint64        // this member's current Raft term
	Index  uint64        // index of the last applied entry
	Age    time.Duration // time since the last contact with the leader; 0 on the leader, and negative if there has been no contact
}

// Read returns the state at the given consistency level. Leader and Linearizable reads fail
// with *NotLeaderError or ErrNoLeader unless this node is the leader. A Linearizable read
// returns a context error if a majority does not respond in time.
func (g *Group) Read(ctx context.Context, c Consistency) (*ring.View, ReadInfo, error) {
	switch c {
	case Stale:
	case Leader:
		if !g.IsLeader() {
			return nil, ReadInfo{}, g.notLeader()
		}
	case Linearizable:
		if err := g.linearize(ctx); err != nil {
			return nil, ReadInfo{}, err
		}
	default:
		return nil, ReadInfo{}, fmt.Errorf("placement: invalid %v: must be stale, leader or linearizable", c)
	}
	info := g.readInfo() // call readInfo first, so that its result is never newer than the view
	return g.View(), info, nil
}

func (g *Group) readInfo() ReadInfo {
	leader, _ := g.Leader()
	return ReadInfo{Leader: leader, Term: g.raft.CurrentTerm(), Index: g.fsm.applied.Load(), Age: g.lastContact()}
}

// lastContact returns the time since the last contact with the leader. It returns 0 on the
// leader, and -1 if there has been no contact.
func (g *Group) lastContact() time.Duration {
	if g.raft.State() == raft.Leader {
		return 0
	}
	last := g.raft.LastContact()
	if last.IsZero() {
		return -1
	}
	return max(time.Since(last), 0)
}

// linearize waits until View includes every entry that was committed before the call. It
// does so by committing a barrier entry.
//
// raft's VerifyLeader is cheaper but unsafe, because it accepts responses that followers
// sent before the call. A leader that resumes after a pause can receive such old responses
// even though another node has become the leader in the meantime.
func (g *Group) linearize(ctx context.Context) error {
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return err
	}
	defer end()
	if g.raft.State() != raft.Leader {
		return g.notLeader()
	}
	return g.catchUp(ctx)
}

// catchUp commits a barrier entry and waits until all earlier entries have been applied.
func (g *Group) catchUp(ctx context.Context) error {
	if err := g.awaitFuture(ctx, func(enqueue time.Duration) raft.Future { return g.raft.Barrier(enqueue) }); err != nil {
		return g.readError(err)
	}
	return nil
}

// commitBarrier commits one barrier entry per term. Until that entry is committed, a new
// leader cannot determine which entries its predecessor committed.
func (g *Group) commitBarrier(ctx context.Context, term uint64) error {
	if g.barrierTerm.Load() == term {
		return nil
	}
	if err := g.catchUp(ctx); err != nil {
		return err
	}
	if g.raft.CurrentTerm() != term {
		return g.notLeader()
	}
	g.barrierTerm.Store(term)
	return nil
}

// readError is like translateError, but for reads. It never returns ErrUnknownOutcome,
// because a read does not change the state.
func (g *Group) readError(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, raft.ErrLeadershipLost):
		return g.notLeader()
	}
	if err := g.translateError(err); !errors.Is(err, ErrUnknownOutcome) {
		return err
	}
	return fmt.Errorf("placement: read: %w", err)
}
