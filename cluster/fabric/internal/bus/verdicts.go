package bus

import (
	"sync"
	"sync/atomic"
	"time"
)

// maxVerdicts is how many direct messages may wait for GoneDelay. At the
// default delay that is 80,000 requests per second.
const maxVerdicts = 16384

// Verdicts remembers the direct messages that may have to be answered "gone",
// by their reply subject. A node that holds the target answers at once; the
// arbiter answers when no node did, as far as it can know: it waits GoneDelay,
// and the requester takes the first answer.
type Verdicts struct {
	// Immutable after NewVerdicts.
	delay time.Duration
	wake  func() // a deadline was added to an empty table

	Gone, Dropped atomic.Uint64

	mu    sync.Mutex
	open  map[string]*verdict
	order []*verdict // oldest first
}

// verdict is one direct message with a reply subject.
type verdict struct {
	reply    string
	due      time.Time
	arbiter  bool // this node was picked
	answered bool // this node answered
}

// NewVerdicts returns an empty table, in which each message waits for delay. wake is
// called when there is a first one to expire; it must not block.
func NewVerdicts(delay time.Duration, wake func()) *Verdicts {
	return &Verdicts{delay: delay, wake: wake, open: make(map[string]*verdict)}
}

// Note records that this node is the arbiter of reply, or answered it. When
// the table is full the message gets no "gone": the requester times out.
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

// Expire answers what is due by send, and returns when the next one is.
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
		v.order = nil // lets a large array go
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

// Size returns how many direct messages wait for their verdict.
func (v *Verdicts) Size() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.order)
}
