package admin

import (
	"context"
	"errors"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
)

// VoterOf returns the Voter for a Raft group. It returns nil if g is nil.
func VoterOf(g *placement.Group) *Voter {
	if g == nil {
		return nil
	}
	return &Voter{Group: g, Members: g, RaftNode: g, Snapshots: g}
}

var _ Feed = (*placement.Follower)(nil)

// groupError converts a Raft group error or a context error to an API error. It returns nil
// for any other error.
func (c *call) groupError(err error) *api.Error {
	var notLeader *placement.NotLeaderError
	switch {
	case errors.As(err, &notLeader):
		e := api.Errorf(api.ReasonLeaderChanged, "the leader changed during the request; retry the request")
		e.Leader, e.LeaderURL = notLeader.Leader, c.s.deps.Feed.View().Node(notLeader.Leader).GetAdminUrl()
		return e
	case errors.Is(err, placement.ErrNoLeader):
		return api.Errorf(api.ReasonNoLeader, "the cluster has no leader; a majority of the voters must be running")
	case errors.Is(err, placement.ErrUnknownOutcome):
		return api.Errorf(api.ReasonUnknownOutcome,
			"contact with the leader was lost, so the command may or may not have been applied; check the result before you retry")
	case errors.Is(err, placement.ErrConflict):
		return api.Errorf(api.ReasonPreconditionFailed, "the Raft configuration has changed; run hawser raft servers to review it before you retry")
	case errors.Is(err, placement.ErrBusy), errors.Is(err, placement.ErrClosed):
		return api.Errorf(api.ReasonUnavailable, "%v", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return c.timeoutError()
	}
	return nil
}

// timeoutError returns the error for a request that timed out. For a change, the error
// states that the outcome is unknown.
func (c *call) timeoutError() *api.Error {
	if c.op.isWrite() {
		return api.Errorf(api.ReasonUnknownOutcome,
			"request timed out after %v, so the command may or may not have been applied; check the result before you retry", c.s.cfg.Timeout)
	}
	return api.Errorf(api.ReasonUnavailable, "request timed out after %v; retry", c.s.cfg.Timeout)
}
