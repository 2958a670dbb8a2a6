package bus

import (
	"sync"
	"sync/atomic"
	"time"
)

// maxPendingDirects is the maximum number of direct messages that can wait for GoneDelay to
// elapse. With the default delay, this allows 80,000 requests per second.
const maxVerdicts = 16384

// PendingDirects tracks the direct messages that may need a "gone" response, keyed by reply
// subject.
//
// A node that has the target user or session responds immediately. One node, the arbiter,
// responds "gone" after GoneDelay unless it has already responded itself. The requester
// uses the first response that it receives.
type Verdicts struct {
	// Immutable after NewPendingDirects.
	delay time.Duration
	wake  func() // called when the first deadline is added to an empty table

	Gone, Dropped atomic.Uint64

	mu    sync.Mutex
	open  map[string]*verdict
	order []*verdict // oldest first
}

// A pendingDirect is a direct message that has a reply subject.
type verdict struct {
	reply    string
	due      time.Time
	arbiter  bool // this node is the arbiter
	answered bool // this node has already responded
}

// NewPendingDirects returns an empty table whose entries expire after delay. wake is called
// when an entry is added to an empty table, and must not block.
func NewVerdicts(delay time.Duration, wake func()) *Verdicts {
	return &Verdicts{delay: delay, wake: wake, open: make(map[string]*verdict)}
}

// Record records that this node is the arbiter for reply, or that it has responded to it.
// If the table is full, no "gone" response is sent and the requester times out.
func (v *Verdicts) Note(reply string, now time.Time, arbiter, answered bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	d := v.open[reply]
	if d == nil {
		if len(v.order) >= maxVerdicts {
			v.Dropped.Add(1)
			return
		}
		d = &verdict{reply: reply, due: now.Add(v.delay)}
		v.open[reply] = d
		v.order = append(v.order, d)
		if len(v.order) == 1 {
			v.wake()
		}
	}
	d.arbiter = d.arbiter || arbiter
	d.answered = d.answered || answered
}

// Expire removes the expired entries and calls send for each one that needs a "gone"
// response. It returns the next deadline, if there is one.
func (v *Verdicts) Expire(now time.Time, send func(reply string)) (next time.Time, more bool) {
	for {
		d, next, more := v.takeDue(now)
		if d == nil {
			return next, more
		}
		if d.arbiter && !d.answered {
			v.Gone.Add(1)
			send(d.reply)
		}
	}
}

func (v *Verdicts) takeDue(now time.Time) (due *verdict, next time.Time, more bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.order) == 0 {
		v.order = nil // release the backing array
		return nil, time.Time{}, false
	}
	d := v.order[0]
	if d.due.After(now) {
		return nil, d.due, true
	}
	v.order[0] = nil
	v.order = v.order[1:]
	delete(v.open, d.reply)
	return d, time.Time{}, false
}

// Size returns the number of entries in the table.
func (v *Verdicts) Size() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.order)
}
