package traffic

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// These constants define the lengths of the sampling periods (steps) and how many steps of
// each length are retained.
const (
	Fine   = 5 * time.Second
	Coarse = 5 * time.Minute

	fineKept   = 180
	coarseKept = 288
)

// Retention returns the time for which the steps of the given length are retained.
func Retention(length time.Duration) time.Duration {
	if length == Coarse {
		return coarseKept * Coarse
	}
	return fineKept * Fine
}

// Totals holds a node's counters since startup and its current number of connections.
type Totals struct {
	Connections uint64 // currently open

	Opened, Refused        uint64 // number of connections opened, and number of handshakes rejected
	Closed                 map[cause.Code]uint64
	Received, ReceivedSize uint64 // messages from clients, and their size in bytes
	Delivered, Written     uint64 // publications queued for clients, and total bytes written
	Dropped                uint64 // publications dropped before delivery
	Trips                  uint64 // number of NATS round-trip time measurements
	TripTime               time.Duration

	APICalls, APIErrors   uint64 // number of application API calls, and number of those calls that failed
	APIPublications       uint64 // publications that the application API accepted
	NATSMessages          uint64 // messages received from NATS for clients
	HookCalls, HookErrors uint64 // number of hook requests, and number of those requests that got no valid response
}

// History holds a node's recent traffic statistics. The zero value is ready to use.
type History struct {
	mu           sync.Mutex
	last         Totals                   // guarded by mu
	fine, coarse []*clusterv1.TrafficStep // guarded by mu; steps in the "fine" slice are never modified
}

// Run calls the "totals" callback at the end of each sampling period and records the
// result. It returns when ctx is done.
func (h *History) Run(ctx context.Context, totals func() Totals) {
	for at := range ticks.Each(ctx, Fine) {
		h.recordStep(at, totals())
	}
}

// recordStep records the traffic for the sampling period whose end is nearest to the given
// time.
func (h *History) recordStep(at time.Time, now Totals) {
	h.mu.Lock()
	defer h.mu.Unlock()
	step := diffTotals(now, h.last)
	step.Began = at.Round(Fine).Add(-Fine).Unix()
	h.last = now
	h.fine = appendBounded(h.fine, step, fineKept)

	began := step.Began - step.Began%int64(Coarse/time.Second)
	if n := len(h.coarse); n > 0 && h.coarse[n-1].Began == began {
		h.coarse[n-1] = mergeSteps(h.coarse[n-1], step) // replace the entry instead of modifying it, because readers may still hold the old value
		return
	}
	first := proto.CloneOf(step)
	first.Began = began
	h.coarse = appendBounded(h.coarse, first, coarseKept)
}

// diffTotals returns the traffic that occurred between two readings of the counters.
func diffTotals(now, before Totals) *clusterv1.TrafficStep {
	step := &clusterv1.TrafficStep{
		Connections: now.Connections, Opened: now.Opened - before.Opened, Refused: now.Refused - before.Refused, Closed: map[uint32]uint64{},
		Received: now.Received - before.Received, ReceivedBytes: now.ReceivedSize - before.ReceivedSize,
		Delivered: now.Delivered - before.Delivered, WrittenBytes: now.Written - before.Written, Dropped: now.Dropped - before.Dropped,
		Trips: now.Trips - before.Trips, TripsUs: uint64((now.TripTime - before.TripTime).Microseconds()),
		ApiCalls: now.APICalls - before.APICalls, ApiErrors: now.APIErrors - before.APIErrors,
		ApiPublications: now.APIPublications - before.APIPublications, NatsMessages: now.NATSMessages - before.NATSMessages,
		HookCalls: now.HookCalls - before.HookCalls, HookErrors: now.HookErrors - before.HookErrors,
	}
	for code, n := range now.Closed {
		if n > before.Closed[code] {
			step.Closed[uint32(code)] = n - before.Closed[code]
		}
	}
	return step
}

// mergeSteps returns the combined traffic of two consecutive sampling periods as a new
// value.
func mergeSteps(a, b *clusterv1.TrafficStep) *clusterv1.TrafficStep {
	both := proto.CloneOf(a)
	Add(both, b)
	both.Connections = b.Connections
	return both
}

// Add adds the traffic counts in the second argument to those in the first.
func Add(step, other *clusterv1.TrafficStep) {
	step.Connections += other.Connections
	step.Opened += other.Opened
	step.Refused += other.Refused
	step.Received += other.Received
	step.ReceivedBytes += other.ReceivedBytes
	step.Delivered += other.Delivered
	step.WrittenBytes += other.WrittenBytes
	step.Dropped += other.Dropped
	step.Trips += other.Trips
	step.TripsUs += other.TripsUs
	step.ApiCalls += other.ApiCalls
	step.ApiErrors += other.ApiErrors
	step.ApiPublications += other.ApiPublications
	step.NatsMessages += other.NatsMessages
	step.HookCalls += other.HookCalls
	step.HookErrors += other.HookErrors
	if step.Closed == nil {
		step.Closed = map[uint32]uint64{}
	}
	for code, n := range other.Closed {
		step.Closed[code] += n
	}
}

// appendBounded appends one period's traffic statistics to a slice. If the slice already
// has the maximum number of elements, the oldest element is discarded.
func appendBounded(steps []*clusterv1.TrafficStep, step *clusterv1.TrafficStep, most int) []*clusterv1.TrafficStep {
	if len(steps) == most {
		copy(steps, steps[1:])
		steps = steps[:most-1]
	}
	return append(steps, step)
}

// Steps returns the traffic statistics for the sampling periods of the given length, oldest
// first. It includes only periods that began after the given Unix time, in seconds. The
// caller must not modify the returned values.
func (h *History) Steps(length time.Duration, after int64) []*clusterv1.TrafficStep {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := h.fine
	if length == Coarse {
		all = h.coarse
	}
	first, _ := slices.BinarySearchFunc(all, after+1, func(s *clusterv1.TrafficStep, at int64) int { return int(s.Began - at) })
	return slices.Clone(all[first:])
}
