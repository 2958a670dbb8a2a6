package check

import (
	"time"

	"hawser/sim/event"
)

// halfOpen checks invariant L4: half-open connections are closed.
type halfOpen struct {
	*runState
	*verdict
}

func newHalfOpen(s *runState, v *verdict) Checker { return &halfOpen{s, v} }

func (c *halfOpen) Observe(e *event.Event) {
	switch {
	case e.Kind == event.JournalClosed && c.journal.closed != nil:
		c.checkConnection(c.journal.closed, "closed", c.recordViolation)
	case e.Kind == event.Settled:
		for _, a := range c.journal.openAccounts() {
			c.checkConnection(a, "still holds", c.recordSuspicion)
		}
	}
}

// sweeps is the maximum delay before a node detects a pong timeout. The node checks its
// connections periodically, so it can be one check interval late in sending the ping and
// another interval late in noticing the missing pong.
const sweeps = 2 * time.Second

// checkConnection verifies that a running node did not keep a connection open for too long
// after the client disappeared.
func (c *halfOpen) checkConnection(a *account, did string, record func(string, ...any)) {
	since, why, gone := c.journal.clientLoss(a)
	if n := c.Node(a.node); !gone || !n.Up || n.Incarnation != a.incarnation || c.hostile[c.journal.owners[a.session]] {
		return
	}
	c.countChecks(1)
	limit := c.times.detectionLimit() + c.times.Close + sweeps
	heard := !c.journalEventsLost(c.Now - a.opened) // if journal events were lost, a newer connection of the session may have gone unnoticed
	if c.Healed.Happened {
		since = max(since, c.Healed.At)
	}
	if after := c.Now - since; after > limit && !c.wasDisturbed(a.node, after) && heard {
		record("%s %s generation %d of session %s %s after %s; the limit is %s", a.node, did, a.generation, a.session, after.Round(time.Millisecond), why, limit)
	}
}

// Finish implements Checker.
func (*halfOpen) Finish(time.Duration) {}
