package host

import (
	"context"
	"sync/atomic"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const (
	// An interval is slow if at least 1/slowPart of its reads were slow. History is slow if slowIntervals of
	// the last readIntervals were slow, which takes longer than an election and the reads that follow it.
	readInterval                 = 10 * time.Second
	slowPart                     = 10
	slowIntervals, readIntervals = 4, 6
)

// SlowReads reports history streams that keep responding slowly. Set Count before calling Run.
type SlowReads struct {
	// Count returns the number of stream reads since the node started, and how many of them NATS answered
	// slowly. A read without a response must not count as slow.
	Count func() (all, slow uint64)

	// Owned by Run.
	all, slow uint64
	wasSlow   [readIntervals]bool // newest first

	isSlow atomic.Bool
}

// Run samples the counters until ctx is done.
func (r *SlowReads) Run(ctx context.Context) {
	for range ticks.Each(ctx, readInterval) {
		r.takeSample(r.Count())
	}
}

// Troubles returns a problem if history is slow.
func (r *SlowReads) Troubles() []*clusterv1.Trouble {
	if !r.isSlow.Load() {
		return nil
	}
	return []*clusterv1.Trouble{{
		What: "history is slow because NATS takes too long to read its streams; " +
			"give the nodes that store them more memory or CPU, or lower history_bytes",
		Runbook: "history-reads-are-slow",
	}}
}

func (r *SlowReads) takeSample(all, slow uint64) {
	copy(r.wasSlow[1:], r.wasSlow[:])
	r.wasSlow[0] = slow > r.slow && (slow-r.slow)*slowPart >= all-r.all
	r.all, r.slow = all, slow
	count := 0
	for _, wasSlow := range r.wasSlow {
		if wasSlow {
			count++
		}
	}
	r.isSlow.Store(count >= slowIntervals)
}
