package journaling

import (
	"context"
	"time"

	"hawser/cluster/detector"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/journal/losses"
	"hawser/edge/observe/host"
	"hawser/proto/support/ticks"
)

// LargestLossGroup returns the size of the largest group of connections that were lost with the same cause.
func (jr *Journal) LargestLossGroup() int64 { return jr.largestLossGroup.Load() }

// watchLosses broadcasts a cluster event when many connections are lost with the same
// cause. It runs until ctx is done.
func (jr *Journal) watchLosses(ctx context.Context) {
	w := &host.Losses{
		Read:     jr.journal.Losses,
		IsLeader: jr.deps.Leader.IsLocal,
		Log:      jr.env.Conditions,
		Largest:  &jr.largestLossGroup,
		Announce: func(g losses.Group) {
			jr.deps.Announce(detector.Event{Kind: detector.Losses, Node: g.Node(), Reason: g.String()})
		},
	}
	w.Run(ctx)
}

// followInterval is how often a voter adds the journal's new records to its totals.
const followInterval = 5 * time.Second

// followJournal keeps the totals current while this node is a voter, so that a new leader already has them.
// It runs until ctx is done.
func (jr *Journal) followJournal(ctx context.Context) {
	for range ticks.Each(ctx, followInterval) {
		// The journal logs its outages, and the next call reads the records that this one could not.
		if tally := jr.journal.Tally(); jr.deps.Member.IsVoter() && tally.Refresh(ctx) == nil {
			jr.tally.Store(tally)
		}
	}
}

// recentDisconnects returns the cluster's figures for a period, or nil if this node is not the leader or
// does not know them yet.
func (jr *Journal) recentDisconnects(period time.Duration) *journal.Figures {
	tally := jr.tally.Load()
	if tally == nil || !jr.deps.Leader.IsLocal() {
		return nil
	}
	f := tally.Figures(time.Now(), period)
	return &f
}
