//go:build slow

package clustered

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"hawser/proto/support/ticks"
)

// This file overloads the cluster of the storage part. No replica loses data, so the epochs must survive.

// runLate is the action of a node that is short of CPU time.
const runLate action = "run-late"

const (
	// A late node uses the network for lateTurn, and then waits for up to latePause. That is below all failure timeouts.
	lateTurn, latePause = 100 * time.Millisecond, 400 * time.Millisecond
	// burstChannels is the size of the largest burst, which has one publication per channel.
	burstChannels = 600
)

// drawOverload makes some nodes run late, usually during a burst. Their speeds differ, so a stream's leader is often far
// behind a follower.
func (p storagePlan) drawOverload(rng *rand.Rand) incident {
	in := incident{length: longFault, burst: pick(rng, []int{0, burstChannels / 2, burstChannels, burstChannels})}
	for _, node := range rng.Perm(p.nodes)[:1+rng.IntN(p.nodes)] {
		entryTime := pick(rng, []time.Duration{5 * time.Millisecond, 30 * time.Millisecond, 60 * time.Millisecond})
		in.outages = append(in.outages, outage{action: runLate, node: node, entryTime: entryTime})
	}
	return in
}

// slowDown makes a node run late until the returned function is called or ctx is done.
func (m *member) slowDown(ctx context.Context, entryTime time.Duration) (mend func() error) {
	ctx, stop := context.WithCancel(ctx)
	m.entryTime.Store(int64(entryTime))
	var pausing sync.WaitGroup
	pausing.Go(func() {
		defer m.entryTime.Store(0)
		for ticks.Sleep(ctx, lateTurn) {
			m.Host.Pause()
			ticks.Sleep(ctx, rand.N(latePause))
			m.Host.Resume()
		}
	})
	return func() error {
		stop()
		pausing.Wait()
		return nil
	}
}

// delayEntries is called before a NATS server applies the committed entries of a stream.
func (c *cluster) delayEntries(server string, entries int) {
	for _, m := range c.nodes {
		for ; m.id == server && entries > 0 && m.entryTime.Load() > 0; entries-- {
			<-time.After(time.Duration(m.entryTime.Load()))
		}
	}
}

// startBurst sends the given number of publications to the quiet channels' stream at once, through all nodes. The
// returned function waits for the calls, which may fail.
func (r *storageRun) startBurst(ctx context.Context, publications int) (wait func()) {
	const callChannels = 50
	var calls sync.WaitGroup
	for i, channels := range slices.Collect(slices.Chunk(r.record.burst[:publications], callChannels)) {
		calls.Go(func() {
			if err := r.write(ctx, r.nodes[i%len(r.nodes)], 0, channels...); err != nil {
				r.log.Info("a call of the burst failed", "err", err)
			}
		})
	}
	return calls.Wait
}
