package check

import (
	"time"

	"hawser/sim/event"
)

// once runs a check at a fixed time after the last fault. If the scenario's recovery period
// ends first, the check runs at the end of that period instead. A failure in such an early
// check is not a violation, because the deadline has not expired.
type once struct {
	verdict *verdict
	within  time.Duration
	check   func()
	done    bool
}

// Observe implements Checker.
func (o *once) Observe(e *event.Event) {
	if s := o.verdict.runState; e.Kind == event.Settled && !o.done && s.Healed.Happened {
		o.done = true
		o.verdict.early = e.At < s.Healed.At+o.within
		o.check()
		o.verdict.early = false
	}
}

// Finish implements Checker. It handles runs that end without a Settled event.
func (o *once) Finish(at time.Duration) { o.Advance(at) }

// Advance implements clocked.
func (o *once) Advance(at time.Duration) {
	if s := o.verdict.runState; !o.done && s.Healed.Happened && at > s.Healed.At+o.within {
		o.done = true
		o.check()
	}
}
