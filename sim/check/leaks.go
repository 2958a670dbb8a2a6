package check

import (
	"time"

	"hawser/sim/event"
)

// leaks checks invariant R1: the cluster does not leak resources.
type leaks struct{ *verdict }

func newLeaks(_ *runState, v *verdict) Checker { return &leaks{v} }

func (c *leaks) Observe(e *event.Event) {
	if e.Kind != event.Left {
		return
	}
	c.countChecks(1)
	if e.N > 0 {
		c.recordViolation("possible leak: there are %d more %s at the end of the run than at the start", e.N, e.Text)
	}
}

// Finish implements Checker.
func (*leaks) Finish(time.Duration) {}
