package check

import (
	"time"

	"hawser/sim/event"
)

// panics checks invariant I12: nodes do not panic or exit unexpectedly. The invariant is
// evaluated whenever a node stops and at the end of the run.
type panics struct {
	*runState
	*verdict
}

func newPanics(s *runState, v *verdict) Checker { return &panics{s, v} }

func (c *panics) Observe(e *event.Event) {
	switch e.Kind {
	case event.NodePanicked:
		c.countChecks(1)
		c.recordViolation("%s panicked: %s", e.Node, e.Text)
	case event.NodeStopped:
		if c.Settled.Happened {
			return // the simulator is shutting down all nodes
		}
		c.countChecks(1)
		if !e.OK && c.Faults.Affecting(e.Node, "", time.Minute)&event.Unplanned == 0 {
			c.recordViolation("%s exited with an error: %s", e.Node, e.Text)
		}
	}
}

// Finish implements Checker.
func (c *panics) Finish(time.Duration) { c.countChecks(1) }
