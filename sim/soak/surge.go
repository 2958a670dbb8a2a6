package soak

import (
	"context"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

const (
	// surgeInterval is the time between two publications on a feed that takes part in a surge.
	surgeInterval = 25 * time.Millisecond
	// surgeLead is how long a surge lasts before its fault. It exceeds the usual interval of a feed.
	surgeLead = 400 * time.Millisecond
)

// aim describes how a feed takes part in a surge.
type aim int

const (
	steady  aim = iota // the feed keeps its rate
	through            // its calls go to the affected node, so that the fault interrupts some of them
	around             // its calls go to the other nodes, so that publications are confirmed while that node is away
)

// surge is a period of dense traffic around a fault.
type surge struct {
	affected *testbed.Node // nil if the fault affects no single node
}

// underSurge calls act while publications are in flight. At the steady rate, a fault would rarely fall between
// two stages of one publication. A run without a Combination keeps its rate.
func (r *run) underSurge(ctx context.Context, affected *testbed.Node, act func() error) error {
	if r.config.Combination != nil {
		defer r.surge.Store(r.surge.Swap(&surge{affected}))
		ticks.Sleep(ctx, surgeLead)
		r.awaitBurst(ctx)
	}
	return act()
}

// strike is like underSurge for a fault that begins at once and cannot fail.
func (r *run) strike(ctx context.Context, affected *testbed.Node, fault func()) {
	_ = r.underSurge(ctx, affected, func() error {
		fault()
		return nil
	})
}

// interval returns the time between two publications on a feed.
func (r *run) interval(f *feed) time.Duration {
	if f.aim != steady && r.surge.Load() != nil {
		return surgeInterval
	}
	return time.Duration(float64(time.Second) / r.config.Rate)
}

// nextNode returns the node for a feed's next attempt to publish.
func (r *run) nextNode(f *feed, isRetry bool) *testbed.Node {
	var affected *testbed.Node
	if s := r.surge.Load(); s != nil {
		affected = s.affected
	}
	if f.aim == through && affected != nil && !isRetry {
		return affected
	}
	nodes := f.region.Nodes()
	f.turn++
	if f.aim == around && nodes[f.turn%len(nodes)] == affected {
		f.turn++
	}
	return nodes[f.turn%len(nodes)]
}
