package check

import (
	"slices"

	"time"

	"hawser/proto/cause"
	"hawser/sim/event"
)

// sealedWithin is the time allowed for the surviving nodes to detect a dead node and record
// its connections as closed in the session journal. It does not include the time for a
// leader election.
const sealedWithin = 25 * time.Second

// accounts checks invariant I7: every connection is accounted for.
type accounts struct {
	*runState
	*verdict
	inconsistent map[string]event.Event // each node's last counter sample, if that sample was inconsistent
}

func newAccounts(s *runState, v *verdict) Checker {
	return &accounts{runState: s, verdict: v, inconsistent: make(map[string]event.Event)}
}

func (c *accounts) Observe(e *event.Event) {
	switch e.Kind {
	case event.Accounts:
		c.checkCounters(e)
	case event.JournalOpened:
		c.countChecks(1)
		if c.journal.double {
			c.recordViolation("%s recorded generation %d of session %s as opened twice", e.Node, e.N, e.Session)
		}
	case event.JournalClosed:
		c.countChecks(1)
		if !isCause(e.Cause) {
			c.recordViolation("%s closed generation %d of session %s with unknown cause %q", e.Node, e.N, e.Session, e.Cause)
		}
		switch {
		case c.journal.twice:
			c.recordViolation("%s recorded generation %d of session %s as closed twice (second cause: %s)", e.Node, e.N, e.Session, e.Cause)
		case c.journal.double && !c.hadJournalFault: // after a network fault, the JournalOpened event may have been lost
			record := c.recordViolation
			// The JournalOpened event may have been lost with its node, or with an embedded server that it passed.
			if e.Cause == cause.NodeLost.String() || c.scenario.Embedded {
				record = c.recordSuspicion
			}
			record("%s closed generation %d of session %s, which was not open", e.Node, e.N, e.Session)
		}
	case event.Settled:
		c.checkOpenRecords()
	}
}

var causes = cause.All()

func isCause(name string) bool {
	return slices.ContainsFunc(causes, func(c cause.Cause) bool { return c.Name == name })
}

// checkCounters verifies a node's connection counters. The counters are not read
// atomically, so a discrepancy is a violation only if the next sample shows the same
// discrepancy.
func (c *accounts) checkCounters(e *event.Event) {
	c.countChecks(1)
	difference := func(e *event.Event) int64 { return e.N - int64(e.Seq) - e.Size }
	before, was := c.inconsistent[e.Node]
	delete(c.inconsistent, e.Node)
	switch d := difference(e); {
	case d == 0:
	case was && difference(&before) == d:
		c.recordViolation("%s reports %d opened, %d closed and %d open connections; expected opened = closed + open", e.Node, e.N, e.Seq, e.Size)
	default:
		c.inconsistent[e.Node] = *e
	}
}

// checkOpenRecords reports the journal records that are still open even though their node
// has stopped.
func (c *accounts) checkOpenRecords() {
	for _, a := range c.journal.openAccounts() {
		n := c.Node(a.node)
		since := c.Now - n.Changed
		if n.Up && n.Incarnation == a.incarnation || since < sealedWithin+c.times.electionLimit() || c.journalEventsLost(c.Now-a.opened) {
			continue
		}
		c.countChecks(1)
		c.recordSuspicion("generation %d of session %s is still open in the journal, although its node %s stopped %s ago", a.generation, a.session, a.node, since.Round(time.Millisecond))
	}
}

// Finish implements Checker.
func (c *accounts) Finish(time.Duration) {
	for _, node := range sortedKeys(c.inconsistent) {
		if e := c.inconsistent[node]; c.Settled.Happened && e.At >= c.Settled.At {
			c.recordViolation("%s reports %d opened, %d closed and %d open connections at the end of the run; expected opened = closed + open", node, e.N, e.Seq, e.Size)
		}
	}
}
