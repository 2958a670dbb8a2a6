package check

import (
	"strings"
	"time"

	"hawser/sim/event"
)

// redWithin is how long a node may continue to report that it is ready while it cannot
// deliver publications. Guarantee P6 allows 5 s, and the simulator's monitoring adds a
// delay of 2 s.
const redWithin = 7 * time.Second

// delivering checks invariant I15: a node that cannot reach NATS reports that it is not
// ready.
type delivering struct {
	*runState
	*verdict
	cuts    []*event.Span           // NATS outages that have not been checked yet
	notices map[string]healthNotice // the last node health notification that each client received
}

// healthNotice is a notification to a client that its node is degraded or has recovered.
type healthNotice struct {
	degraded bool
	node     string
	at       time.Duration
}

func newDelivering(s *runState, v *verdict) Checker {
	return &delivering{runState: s, verdict: v, notices: make(map[string]healthNotice)}
}

func (c *delivering) Observe(e *event.Event) {
	if e.Kind == event.DegradedNotified {
		c.notices[e.Client] = healthNotice{e.OK, e.Node, e.At}
	}
	if e.Kind != event.FaultBegan || event.ClassOf(e.Fault) != event.ByNATS || strings.Contains(e.ID, ".") {
		return // ignore faults unrelated to NATS, and the individual parts of a composite fault
	}
	// Only F50 (NATS is down) and F51 (a node is cut off from NATS) stop delivery
	// completely.
	if spans := c.Faults.Spans(); e.Fault == "F50" || e.Fault == "F51" && e.Node != "" {
		c.cuts = append(c.cuts, spans[len(spans)-1])
	}
}

// Advance implements clocked.
func (c *delivering) Advance(at time.Duration) {
	for len(c.cuts) > 0 && at > c.cuts[0].Began+redWithin {
		cut := c.cuts[0]
		c.cuts = c.cuts[1:]
		if !cut.On {
			continue // the outage ended before the deadline
		}
		for _, n := range c.Nodes {
			if !n.Up || n.Paused || n.Changed > cut.Began || !cut.Affects(n.ID, "") {
				continue
			}
			c.countChecks(1)
			if !n.NotReady {
				c.recordViolation("%s was still reporting that it was ready %s after %q began", n.ID, redWithin, cut.Text)
			}
			c.checkClients(n.ID, cut)
		}
	}
}

// checkClients verifies that the clients that stayed connected to the node were notified of
// the NATS outage.
func (c *delivering) checkClients(node string, cut *event.Span) {
	dead := c.times.detectionLimit() + redWithin // how long a dead network path can go undetected
	if c.Faults.Affecting("", "", dead)&event.ByNetwork != 0 {
		return // a relayed connection can be affected by a network fault on any node
	}
	for _, name := range sortedKeys(c.Clients()) {
		who := c.Client(name)
		if who.Node != node || !who.Online || who.Since > cut.Began || who.Cut.Happened || c.hostile[name] {
			continue
		}
		last := c.notices[name]
		if last.node != node && last.at > who.Since {
			continue // the client is moving and has already been notified by its new node
		}
		c.countChecks(1)
		if !last.degraded {
			c.recordViolation("%s had not been notified that %s was degraded %s after %q began", name, node, redWithin, cut.Text)
		}
	}
}

// Finish implements Checker.
func (c *delivering) Finish(at time.Duration) { c.Advance(at) }
