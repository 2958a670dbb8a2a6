package live

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxVerdicts is the maximum number of messages to users or sessions that can wait
// for GoneDelay to elapse. With the default GoneDelay, a node can handle 80,000 such
// messages per second.
const maxVerdicts = 16384

// verdictPoll is how often a verdict checks whether a paused node has caught up. Until then, that node may still
// deliver the message, so a timeout of the request is more accurate than the response "gone".
const verdictPoll = 20 * time.Millisecond

// verdicts tracks the messages to users or sessions that may need a "gone" (recipient
// not connected) response. The messages are keyed by reply subject, including its stamp.
//
// A node responds immediately if the target user or session is connected to it. One
// designated node, the arbiter, responds "gone" as soon as all nodes have declined the message, or else
// after GoneDelay unless it has already sent a response. The requester uses the first response that it receives.
type verdicts struct {
	// Immutable after newVerdicts.
	delay time.Duration
	wake  func() // called when the first deadline is added to an empty table

	gone, dropped atomic.Uint64

	mu    sync.Mutex
	open  map[string]*list.Element // the elements hold *verdict values
	order list.List                // oldest first
}

// A verdict is a message to a user or a session whose sender expects a response.
type verdict struct {
	reply    string
	due      time.Time
	arbiter  bool                // true if this node must respond when the recipient is not connected
	answered bool                // true if this node has already responded
	declined []string            // the processes that lack the recipient
	notify   func(answered bool) // see await; may be nil
}

// newVerdicts returns an empty table whose entries expire after the given delay. The
// wake function is called when an entry is added to an empty table, and must not block.
func newVerdicts(delay time.Duration, wake func()) *verdicts {
	return &verdicts{delay: delay, wake: wake, open: make(map[string]*list.Element)}
}

// record updates the entry for the request with the given reply subject. It records whether
// this node is the request's arbiter and whether this node has responded. If the table is
// full, no "gone" response is sent and the requester times out.
func (v *verdicts) record(reply string, now time.Time, arbiter, answered bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if d := v.entryFor(reply, now); d != nil {
		d.arbiter = d.arbiter || arbiter
		d.answered = d.answered || answered
	}
}

// await lets the caller decide how to respond to a request, for example after it has asked other
// regions. When the request's entry ends, notify is called and no "gone" response is sent. Its
// argument is true if this node has already responded. If the table is full, notify is never called.
func (v *verdicts) await(reply string, now time.Time, notify func(answered bool)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if d := v.entryFor(reply, now); d != nil {
		d.notify = notify
	}
}

// entryFor returns the entry for a reply subject, and adds it if necessary. It returns nil if the
// table is full. The caller holds mu.
func (v *verdicts) entryFor(reply string, now time.Time) *verdict {
	if element := v.open[reply]; element != nil {
		return element.Value.(*verdict)
	}
	if len(v.open) >= maxVerdicts {
		v.dropped.Add(1)
		return nil
	}
	d := &verdict{reply: reply, due: now.Add(v.delay)}
	v.open[reply] = v.order.PushBack(d)
	if len(v.open) == 1 {
		v.wake()
	}
	return d
}

// decline records that a process lacks the recipient of a request. It removes and returns the entry if this
// process, whose name is self, and all the others have declined. Otherwise it returns nil.
func (v *verdicts) decline(reply, process string, now time.Time, self string, others []string) *verdict {
	v.mu.Lock()
	defer v.mu.Unlock()
	d := v.entryFor(reply, now)
	if d == nil {
		return nil
	}
	d.declined = append(d.declined, process)
	isAwaited := func(process string) bool { return !slices.Contains(d.declined, process) }
	if len(d.declined) <= len(others) || isAwaited(self) || slices.ContainsFunc(others, isAwaited) {
		return nil
	}
	return v.remove(v.open[reply])
}

// remove removes an entry from the table and returns it. The caller holds mu.
func (v *verdicts) remove(element *list.Element) *verdict {
	d := v.order.Remove(element).(*verdict)
	delete(v.open, d.reply)
	return d
}

// conclude calls the send function if a removed entry requires a "gone" response.
func (v *verdicts) conclude(d *verdict, send func(reply string)) {
	if d.notify != nil {
		d.notify(d.answered)
	} else if d.arbiter && !d.answered {
		v.gone.Add(1)
		send(d.reply)
	}
}

// expire removes and concludes the expired entries. It returns the next deadline, if
// any. isHeld states whether a node that may have the recipient is catching up.
func (v *verdicts) expire(now time.Time, isHeld bool, send func(reply string)) (next time.Time, more bool) {
	for {
		d, next, more := v.popExpired(now, isHeld)
		if d == nil {
			return next, more
		}
		v.conclude(d, send)
	}
}

func (v *verdicts) popExpired(now time.Time, isHeld bool) (due *verdict, next time.Time, more bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	oldest := v.order.Front()
	if oldest == nil {
		return nil, time.Time{}, false
	}
	if d := oldest.Value.(*verdict); d.due.After(now) {
		return nil, d.due, true
	}
	if isHeld {
		return nil, now.Add(verdictPoll), true
	}
	return v.remove(oldest), time.Time{}, false
}

// size returns the number of entries in the table.
func (v *verdicts) size() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.open)
}
