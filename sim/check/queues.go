package check

import (
	"time"

	"hawser/sim/event"
)

// queues checks invariant I11: no queue exceeds its size limit.
type queues struct{ *verdict }

func newQueues(_ *runState, v *verdict) Checker { return &queues{v} }

func (c *queues) Observe(e *event.Event) {
	if e.Kind != event.Queue {
		return
	}
	c.countChecks(1)
	switch {
	case e.Size <= 0:
		c.recordViolation("%s does not limit the size of its queue %q", e.Node, e.Text)
	case e.N > e.Size:
		c.recordViolation("queue %q on %s has grown to %d, which exceeds its limit of %d", e.Text, e.Node, e.N, e.Size)
	}
}

// Finish implements Checker.
func (*queues) Finish(time.Duration) {}
