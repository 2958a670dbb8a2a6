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

// The lengths of steps, and how many are kept of each.
const (
	Fine   = 5 * time.Second
	Coarse = 5 * time.Minute

	fineKept   = 180
	coarseKept = 288
)

// Totals are what a node has counted since its start, and its connections.
type Totals struct {
	Connections uint64 // that are up

	Opened, Refused        uint64 // connections, and handshakes that were turned down
	Closed                 map[cause.Code]uint64
	Received, ReceivedSize uint64 // messages of clients, and their bytes
	Delivered, Written     uint64 // publications queued to clients, and all bytes written
	Dropped                uint64 // publications that clients did not get
	Trips                  uint64 // round trips through NATS
	TripTime               time.Duration

	APICalls, APIErrors   uint64 // calls to the application API, and the failed ones
	APIPublications       uint64 // publications that the application API accepted
	NATSMessages          uint64 // messages that NATS brought for clients
	HookCalls, HookErrors uint64 // calls to hooks, and the ones without a valid response
}

// History is what a node carried. The zero value is ready.
type History struct {
	mu           sync.Mutex
	last         Totals                   // guarded by mu
	fine, coarse []*clusterv1.TrafficStep // guarded by mu; a step does not change once it is in fine
}

// Run reads totals at the end of each step, until ctx ends.
func (h *History) Run(ctx context.Context, totals func() Totals) {
	for at := range ticks.Each(ctx, Fine) {
		h.add(at, totals())
	}
}

// add ends a step at about at.
func (h *History) add(at time.Time, now Totals) {
	h.mu.Lock()
	defer h.mu.Unlock()
	step := stepOf(now, h.last)
	step.Began = at.Round(Fine).Add(-Fine).Unix()
	h.last = now
	h.fine = keep(h.fine, step, fineKept)

	began := step.Began - step.Began%int64(Coarse/time.Second)
	if n := len(h.coarse); n > 0 && h.coarse[n-1].Began == began {
		h.coarse[n-1] = sum(h.coarse[n-1], step) // a new one: the old one may be read
		return
	}
	first := proto.CloneOf(step)
	first.Began = began
	h.coarse = keep(h.coarse, first, coarseKept)
}

// stepOf is what was counted between two readings.
func stepOf(now, before Totals) *clusterv1.TrafficStep {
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

// sum is a followed by b.
func sum(a, b *clusterv1.TrafficStep) *clusterv1.TrafficStep {
	both := proto.CloneOf(a)
	Add(both, b)
	both.Connections = b.Connections
	return both
}

// Add adds what other has to step.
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

// keep appends a step, and drops the oldest beyond most.
func keep(steps []*clusterv1.TrafficStep, step *clusterv1.TrafficStep, most int) []*clusterv1.TrafficStep {
	if len(steps) == most {
		copy(steps, steps[1:])
		steps = steps[:most-1]
	}
	return append(steps, step)
}

// Steps returns those of a length that began after a time, in Unix seconds; the oldest
// first. They must not be changed.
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
