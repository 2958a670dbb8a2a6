package rules

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/routing"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/fair"
	"hawser/proto/support/wakeup"
)

// maxHoldTime is how long a write waits for the new rule or leader of its channel. Together with
// the time for its acknowledgement, it is less than the clients' timeout.
const maxHoldTime = 4 * time.Second

// holdCheck is how often HoldLoop runs while it has work.
const holdCheck = 200 * time.Millisecond

// heldShare is a tenant's share of the room for held writes.
var heldShare = fair.Share{Num: 1, Den: 2}

// heldWrites queues the writes to the channels whose route or stream leader is changing, in their order of arrival.
type heldWrites struct {
	// Immutable after New.
	minCost int // limits the number of writes, so that all of them fit into the publish queue

	// Written while mu is held.
	tables      atomic.Pointer[[]routing.Table] // the old and the new routes; nil unless they differ
	isReleasing atomic.Bool                     // the change has ended, and the queue is being emptied
	// When the wait for new stream leaders ends; nil after its writes have been resumed.
	leadersDue atomic.Pointer[time.Time]

	total, refused atomic.Uint64

	mu     sync.Mutex
	queue  []heldWrite
	bytes  fair.Counter[string] // by tenant
	closed bool
}

type heldWrite struct {
	tenant string
	cost   int
	since  time.Time
	resume func(*status.Error)
}

// begin holds the writes to the channels that two tables route differently, in addition to those that are already held.
func (h *heldWrites) begin(old, next routing.Table) {
	if slices.Equal(old, next) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	tables := []routing.Table{old}
	if earlier := h.tables.Load(); earlier != nil {
		tables = slices.DeleteFunc(slices.Clone(*earlier), func(t routing.Table) bool { return slices.Equal(t, next) })
	}
	h.isReleasing.Store(false)
	h.tables.Store(new(append(tables, next)))
}

// release lets the next call of resumeDue resume all writes.
func (h *heldWrites) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isReleasing.Store(true)
}

// awaitLeadersUntil holds the writes to streams until the given time. It starts no hold during a rule change.
func (h *heldWrites) awaitLeadersUntil(due time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tables.Load() == nil || h.leadersDue.Load() != nil {
		h.leadersDue.Store(&due)
	}
}

// selects reports whether a channel's route is changing.
func (h *heldWrites) selects(channel string) bool {
	tables := h.tables.Load()
	if tables == nil {
		return false
	}
	route := (*tables)[0].RouteOf(channel)
	return slices.ContainsFunc((*tables)[1:], func(t routing.Table) bool { return t.RouteOf(channel) != route })
}

// add calls resume once, with nil when the write can proceed, or with an error. It does not block.
func (h *heldWrites) add(tenant string, bytes int, resume func(*status.Error)) {
	var err *status.Error
	cost := max(bytes, h.minCost)
	h.mu.Lock()
	switch {
	case h.closed:
		err = status.ErrStopping
	case h.tables.Load() == nil && h.leadersDue.Load() == nil: // the change has just ended
	case h.bytes.Free() < cost || !h.bytes.Admits(tenant, cost, heldShare):
		h.refused.Add(1)
		err = status.ErrRuleChanging
	default:
		h.total.Add(1)
		h.bytes.Add(cost, tenant)
		h.queue = append(h.queue, heldWrite{tenant, cost, time.Now(), resume})
		h.mu.Unlock()
		return
	}
	h.mu.Unlock()
	resume(err)
}

// resumeDue fails the writes that have waited too long, or resumes all writes after release. New
// writes are queued until the last has been resumed, so that they cannot overtake it.
func (h *heldWrites) resumeDue(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	leadersDue := h.leadersDue.Load()
	if leadersDue != nil && now.Before(*leadersDue) && !h.closed {
		return
	}
	for len(h.queue) > 0 {
		var err *status.Error
		w := h.queue[0]
		switch {
		case h.closed:
			err = status.ErrStopping
		case h.isReleasing.Load() || h.tables.Load() == nil:
		case now.Sub(w.since) < maxHoldTime && leadersDue == nil: // otherwise, later writes could overtake this one
			return
		default:
			h.refused.Add(1)
			err = status.ErrRuleChanging
		}
		h.queue[0], h.queue = heldWrite{}, h.queue[1:]
		h.bytes.Add(-w.cost, w.tenant)
		h.mu.Unlock()
		w.resume(err)
		h.mu.Lock()
	}
	h.leadersDue.CompareAndSwap(leadersDue, nil)
	h.queue = nil
	if h.isReleasing.Load() {
		h.tables.Store(nil)
	}
}

func (h *heldWrites) close() {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.resumeDue(time.Now())
}

// MustHold reports whether the writes to a channel must be passed to Hold.
func (b *Book) MustHold(channel string) bool {
	if b.held.leadersDue.Load() != nil {
		if class := b.ClassOf(channel); class.HasStream() && class.Home == "" {
			return true
		}
	}
	return b.held.selects(channel)
}

// Hold calls resume once, with nil when a write of the given size can proceed, or with an error. It does not block.
func (b *Book) Hold(tenant string, bytes int, resume func(*status.Error)) {
	b.held.add(tenant, bytes, resume)
}

// HoldForLeaders starts or ends a hold of the writes to all streams. The hold ends by itself after maxHoldTime.
func (b *Book) HoldForLeaders(on bool) {
	var due time.Time
	if on {
		due = time.Now().Add(maxHoldTime)
	}
	b.held.awaitLeadersUntil(due)
	wakeup.Send(b.wakeHold)
}

// IsHolding reports whether the writes of a change have yet to be resumed.
func (b *Book) IsHolding() bool { return b.held.tables.Load() != nil }

// HoldLoop resumes the held writes when they are due, and fails the remaining ones when the context ends.
func (b *Book) HoldLoop() {
	defer b.held.close()
	for {
		var check <-chan time.Time
		if b.IsHolding() || b.held.leadersDue.Load() != nil || b.Differ() {
			check = time.After(holdCheck)
		}
		select {
		case <-b.ctx.Done():
			return
		case <-b.wakeHold:
		case <-check:
		}
		b.held.resumeDue(time.Now())
		b.followLeader()
	}
}

// Stats counts the writes that were held, those of them that failed, and those that Check has refused.
func (b *Book) Stats() (held, heldRefused, conflicts uint64) {
	return b.held.total.Load(), b.held.refused.Load(), b.conflicts.refused.Load()
}
