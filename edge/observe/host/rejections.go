package host

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"hawser/cluster/admin/checkup"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const (
	// Counters are sampled every sampleInterval. rejectionSamples and lossSamples are the
	// numbers of recent samples over which rejections and lost connections are counted.
	sampleInterval   = time.Second
	rejectionSamples = 30
	lossSamples      = 60

	// manyClients is the number of rejections or lost connections that indicates that more
	// than one client is affected. A single misbehaving client that uses backoff cannot
	// cause this many.
	manyClients = 10
	// fewClients is the minimum number of rejections that is reported as a possible
	// problem. This lower threshold applies only if no client has been accepted.
	fewClients = 3
	// Rejections or lost connections are considered significant if they make up at least
	// 1/significantPart of all attempts or connections, respectively.
	significantPart = 4
)

// Rejection describes one reason for rejecting or disconnecting clients.
type Rejection struct {
	// Message is the text that follows the count in a problem report, as in "12 handshakes
	// were rejected because …".
	Message string
	// Runbook is the anchor of the section in RUNBOOK.md.
	Runbook string
	// Count returns the number of rejections since the node started.
	Count func() uint64
	// Accepted returns the number of successful attempts. Set it if a misbehaving client
	// can cause this kind of rejection. Rejections are then reported only if they make up a
	// significant share of all attempts. If Accepted is nil, a rejection indicates that the
	// node has reached a limit, so every rejection is reported.
	Accepted func() uint64
}

// Rejections derives problem reports from the node's counters. It samples the counters
// periodically, so it does not slow down the handling of clients. Set the exported fields
// before calling Run.
type Rejections struct {
	Kinds       []Rejection
	Lost        func() uint64 // number of connections that have broken or timed out since the node started
	Connections func() int

	samples  []sample // owned by Run; oldest first; at most 2*lossSamples+1
	troubles atomic.Pointer[[]*clusterv1.Trouble]
}

type sample struct {
	rejected, accepted []uint64 // one counter for each entry in Rejections.Kinds, in the same order
	lost               uint64
	connections        int
}

// Run samples the counters until ctx is done.
func (r *Rejections) Run(ctx context.Context) {
	for r.takeSample(); ticks.Sleep(ctx, ticks.Within(sampleInterval)); {
		r.takeSample()
	}
}

// Troubles returns the problems that were found when the counters were last sampled.
func (r *Rejections) Troubles() []*clusterv1.Trouble {
	if all := r.troubles.Load(); all != nil {
		return *all
	}
	return nil
}

func (r *Rejections) takeSample() {
	now := sample{rejected: make([]uint64, len(r.Kinds)), accepted: make([]uint64, len(r.Kinds)), lost: r.Lost(), connections: r.Connections()}
	for i, kind := range r.Kinds {
		now.rejected[i] = kind.Count()
		if kind.Accepted != nil {
			now.accepted[i] = kind.Accepted()
		}
	}
	r.samples = append(slices.Delete(r.samples, 0, max(0, len(r.samples)-2*lossSamples)), now)

	var faults, notes []*clusterv1.Trouble
	before := r.sampleAgo(rejectionSamples)
	for i, kind := range r.Kinds {
		rejected, accepted := counterIncrease(before.rejected[i], now.rejected[i]), counterIncrease(before.accepted[i], now.accepted[i])
		if rejected == 0 {
			continue
		}
		text := fmt.Sprintf("in the last %v, %d %s", rejectionSamples*sampleInterval, rejected, kind.Message)
		switch {
		case kind.Accepted == nil, rejected >= manyClients && rejected*significantPart >= rejected+accepted && rejected*100 >= uint64(now.connections):
			faults = append(faults, &clusterv1.Trouble{What: text, Runbook: kind.Runbook})
		case rejected >= manyClients && rejected*100 >= accepted, rejected >= fewClients && accepted == 0 && now.connections == 0:
			notes = append(notes, &clusterv1.Trouble{What: text + "; a few misbehaving clients could be the cause", Runbook: checkup.UnsureRunbook})
		}
	}
	all := slices.Concat(faults, r.massLoss(), notes)
	r.troubles.Store(&all)
}

// massLoss reports a problem if a significant share of the client connections was lost. It
// ignores connections that are lost at a steady rate, which can happen if clients exit
// without closing their connections.
func (r *Rejections) massLoss() []*clusterv1.Trouble {
	now, before, earlier := r.sampleAgo(0), r.sampleAgo(lossSamples), r.sampleAgo(2*lossSamples)
	lost, usual, peak := counterIncrease(before.lost, now.lost), counterIncrease(earlier.lost, before.lost), 0
	for i := range lossSamples + 1 {
		peak = max(peak, r.sampleAgo(i).connections)
	}
	if lost < manyClients || lost*significantPart < uint64(peak) || lost < significantPart*usual {
		return nil
	}
	return []*clusterv1.Trouble{{Runbook: "clients-are-lost",
		What: fmt.Sprintf("in the last %ds, %d client connections broke or timed out; run \"hawser why\" to find the cause", lossSamples*sampleInterval/time.Second, lost)}}
}

// sampleAgo returns the sample that was taken n intervals ago, or the oldest sample if the
// history is shorter than that.
func (r *Rejections) sampleAgo(n int) sample { return r.samples[max(0, len(r.samples)-1-n)] }

// counterIncrease returns how much a counter has grown, or 0 if the counter has decreased. A
// counter that is summed over NATS subscriptions can decrease when a subscription is
// replaced.
func counterIncrease(before, now uint64) uint64 { return now - min(before, now) }
