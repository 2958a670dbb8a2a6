package check

import (
	"slices"
	"time"

	"hawser/sim/event"
)

// drains checks invariant L6: drains and graceful stops finish in time.
type drains struct {
	*runState
	*verdict
	begun []draining
}

// draining is a drain or graceful stop of one node.
type draining struct {
	fault, code, node string
	began             time.Duration
}

func newDrains(s *runState, v *verdict) Checker { return &drains{runState: s, verdict: v} }

func (c *drains) Observe(e *event.Event) {
	switch {
	case e.Kind == event.FaultBegan && (e.Fault == "F80" || e.Fault == "F82") && e.Node != "":
		c.begun = append(c.begun, draining{e.ID, e.Fault, e.Node, e.At})
	case e.Kind == event.FaultEnded && e.Fault == "F82": // the drain was ended before its deadline, so clients may return
		c.begun = slices.DeleteFunc(c.begun, func(d draining) bool {
			if d.fault == e.ID && c.Node(d.node).Up && len(c.remainingClients(d)) == 0 {
				c.countChecks(1)
			}
			return d.fault == e.ID
		})
	}
}

// Advance implements clocked.
func (c *drains) Advance(at time.Duration) {
	limit := c.times.Drain + c.times.Close + c.times.electionLimit()
	for len(c.begun) > 0 && at > c.begun[0].began+limit {
		c.checkDrain(c.begun[0], limit)
		c.begun = c.begun[1:]
	}
}

func (c *drains) checkDrain(d draining, limit time.Duration) {
	n := c.Node(d.node)
	before := n.Changed < d.began // the node has not started, stopped or paused since the drain began
	if c.Settled.Happened || before && (!n.Up || c.wasDisturbed(d.node, 0)) {
		return
	}
	c.countChecks(1)
	if d.code == "F80" {
		if before {
			c.recordViolation("%s was asked to stop at %.3fs and is still running %s later", d.node, d.began.Seconds(), limit)
		}
		return
	}
	for _, name := range c.remainingClients(d) {
		c.recordViolation("%s is still connected to %s %s after the drain began", name, d.node, limit)
	}
}

// remainingClients returns the clients that the drain has not moved yet.
func (c *drains) remainingClients(d draining) (names []string) {
	clients := c.Clients()
	for _, name := range sortedKeys(clients) {
		if who := clients[name]; who.Online && who.Node == d.node && who.Changed < d.began && !c.hostile[name] {
			names = append(names, name)
		}
	}
	return names
}

// Finish implements Checker.
func (c *drains) Finish(at time.Duration) { c.Advance(at) }
