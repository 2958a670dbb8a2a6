package check

import (
	"strings"
	"time"

	"hawser/sim/event"
)

// converges checks invariant L1: all nodes install the latest ring version, and the cluster
// has a leader.
type converges struct {
	*runState
	*verdict
	newest uint64        // latest ring version
	since  time.Duration // when a node first installed the latest ring version
	done   bool          // checkRing has already checked the latest ring version
	led    bool          // the check for a leader has already been counted as an evaluation
	vacant bool          // a violation has already been reported for the current period without a leader
}

func newConverges(s *runState, v *verdict) Checker { return &converges{runState: s, verdict: v} }

func (c *converges) Observe(e *event.Event) {
	if e.Kind == event.RingSeen && e.Seq > c.newest {
		c.newest, c.since, c.done = e.Seq, e.At, false
	}
}

// Advance implements clocked.
func (c *converges) Advance(at time.Duration) {
	if !c.Settled.Happened && c.Healed.Happened {
		c.checkLeader(at)
		c.checkRing(at)
	}
}

// checkRing verifies that all nodes have installed the latest ring version in time. A
// version that is superseded before the deadline is not checked.
func (c *converges) checkRing(at time.Duration) {
	if c.done || c.newest == 0 || at < max(c.since, c.Healed.At)+c.times.electionLimit() {
		return
	}
	c.done = true
	c.countChecks(1)
	if behind := c.Behind(c.newest); len(behind) > 0 {
		c.recordViolation("%s: expected ring version %d (available since %.3fs), found version %d", strings.Join(behind, ", "), c.newest, c.since.Seconds(), c.Node(behind[0]).Version)
	}
}

// checkLeader verifies that a leader exists once the election deadline expires. The check
// runs after the last fault ends. It runs again if the cluster later loses its leader.
func (c *converges) checkLeader(at time.Duration) {
	if c.Leader == "" || at < max(c.Vacant.At, c.Healed.At)+c.times.electionLimit() {
		return // the Leader field is empty if the tier does not report leaders
	}
	switch {
	case !c.Vacant.Happened && !c.led:
		c.led = true
		c.countChecks(1)
	case c.Vacant.Happened && !c.vacant:
		c.countChecks(1)
		c.recordViolation("the cluster has had no leader since %.3fs; the last leader was %s in term %d", c.Vacant.At.Seconds(), c.Leader, c.Term)
	}
	c.vacant = c.Vacant.Happened
}

// Finish implements Checker.
func (c *converges) Finish(at time.Duration) { c.Advance(at) }
