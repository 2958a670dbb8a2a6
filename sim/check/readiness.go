package check

import (
	"time"
)

// readyWithin is the time allowed for a node to become ready. It does not include the time
// for a leader election.
const readyWithin = 25 * time.Second

// readiness checks invariant L5: nodes become ready after the last fault.
type readiness struct {
	*runState
	*verdict
	once
}

func newReadiness(s *runState, v *verdict) Checker {
	c := &readiness{runState: s, verdict: v}
	c.once = once{verdict: v, within: readyWithin + s.times.electionLimit(), check: c.checkAllNodes}
	return c
}

func (c *readiness) checkAllNodes() {
	for _, n := range c.Nodes {
		if !n.Up || max(n.Changed, n.ReadinessChanged) > c.Healed.At && c.Now-max(n.Changed, n.ReadinessChanged) < c.within {
			continue
		}
		c.countChecks(1)
		if n.NotReady {
			c.recordViolation("%s has not been ready since %.3fs, although the last fault ended at %.3fs", n.ID, n.ReadinessChanged.Seconds(), c.Healed.At.Seconds())
		}
	}
}
