package journaling

import (
	"context"
	"time"

	"hawser/cluster/membership"
	"hawser/edge/node/clustering"
	"hawser/proto/support/ticks"
)

// reregisterLoop registers this node again whenever another node has treated it as failed
// and sealed its journal segment. It runs until ctx is done.
func (jr *Journal) reregisterLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case incarnation := <-jr.fencedAt:
			if !jr.skipTakenSegments(ctx, incarnation) {
				jr.reregister(ctx, incarnation)
			}
		}
	}
}

// reregister registers this node under a new incarnation number (restart count) after
// another node has sealed its journal segment. It does nothing if the failure detector has
// already handled the eviction. It also does nothing if the placement ring lists a higher
// incarnation number. In that case, another process with the same node ID is about to
// replace this one.
func (jr *Journal) reregister(ctx context.Context, incarnation uint64) {
	const grace = 3 * time.Second // three heartbeat intervals
	isBack := func() bool { return !jr.deps.Fabric.IsSuspended() }
	if ticks.Await(ctx, membership.RetryEvery, isBack) != nil {
		return
	}
	if !ticks.Sleep(ctx, grace) || jr.deps.Member.Incarnation() != incarnation || jr.deps.Member.HasLeft() ||
		jr.deps.Member.View().Node(jr.env.Node).GetIncarnation() > incarnation {
		return
	}
	clustering.LogEviction(jr.env, jr.deps.System, "another node treated this node as failed and closed its part of the session journal")
	if err := jr.deps.Member.Reregister(ctx); err != nil {
		jr.env.Log.Error("cannot register this node with the cluster again yet; retrying", "node", jr.env.Node, "err", err)
	}
}

// skipTakenSegments handles the case where an earlier process with the same node ID has
// already written to the journal under the current incarnation number (the node's restart
// count). It skips ahead to an unused number without disconnecting any clients. It returns
// false if the existing journal segment was written by this process.
func (jr *Journal) skipTakenSegments(ctx context.Context, incarnation uint64) bool {
	j := jr.journal
	if !j.IsTaken(incarnation) {
		return false
	}
	for jr.deps.Member.Incarnation() == incarnation && !jr.deps.Member.HasLeft() {
		// Wait while the node is draining or not yet registered. Registering with a new
		// incarnation number now would cancel the drain, or displace another process that
		// is registered under this node ID.
		if jr.deps.DrainErr() == nil && jr.deps.Member.Ready() == nil {
			if last, err := j.LastIncarnation(ctx); err == nil {
				jr.env.Log.Info("the journal contains records from an earlier node with the same ID; "+
					"continuing with a higher incarnation number (restart count)",
					"node", jr.env.Node, "incarnation", last)
				if err := jr.deps.Member.ReregisterAfter(ctx, last); err != nil {
					jr.env.Log.Warn("cannot register this node with the cluster again yet; retrying", "node", jr.env.Node, "err", err)
				}
				break
			}
		}
		if !ticks.Sleep(ctx, membership.RetryEvery) {
			break
		}
	}
	return true
}

// RenewSegment records the node's connections under a new incarnation number, because a restore
// has replaced the journal. The connections stay open.
func (jr *Journal) RenewSegment(ctx context.Context, after uint64) error {
	before := jr.deps.Member.Incarnation()
	err := jr.deps.Member.ReregisterAfter(ctx, after)
	if jr.deps.Member.Incarnation() == before {
		return err
	}
	jr.deps.System.RestoreJournal()
	return nil // a failed registration is retried in the background
}
