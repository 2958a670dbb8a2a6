package journaling

import (
	"context"
	"time"

	"hawser/cluster/detector"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/journal/losses"
	"hawser/edge/observe/host"
	"hawser/proto/cause"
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

// disconnectInterval is how often the leader counts the cluster's recent disconnects.
const disconnectInterval = 30 * time.Second

// countDisconnects updates jr.disconnects while this node is the leader, until ctx is done.
func (jr *Journal) countDisconnects(ctx context.Context) {
	var counter journal.DisconnectCounter
	for ticks.Sleep(ctx, disconnectInterval) {
		if !jr.deps.Leader.IsLocal() {
			counter = journal.DisconnectCounter{}
			jr.disconnects.Store(nil)
			continue
		}
		reading, cancel := context.WithTimeout(ctx, disconnectInterval)
		counts, _ := counter.Count(reading, jr.journal, time.Now()) // the next call reads the records that this one could not
		cancel()
		jr.disconnects.Store(&counts)
	}
}

// recentDisconnects returns the cluster's disconnects by cause, or nil if this node is not the
// leader.
func (jr *Journal) recentDisconnects() map[cause.Code]int {
	if counts := jr.disconnects.Load(); counts != nil {
		return *counts
	}
	return nil
}
