package check

import (
	"time"

	"hawser/sim/event"
)

// queues checks I11: queues stay within their limits.
type queues struct{ *verdict }

func newQueues(_ *runState, v *verdict) Checker { return &queues{v} }

func (c *queues) Observe(e *event.Event) {
	if e.Kind != event.Queue {
		return
	}
	c.countChecks(1)
	switch {
	case e.Size <= 0:
		c.violate("%s has no limit for %s", e.Node, e.Text)
	case e.N > e.Size:
		c.violate("%s has %d in %s, which exceeds the limit of %d", e.Node, e.N, e.Text, e.Size)
	}
}

// Finish implements Checker.
func (*queues) Finish(time.Duration) {}
