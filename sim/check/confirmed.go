package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/sim/event"
)

// newSubscribed returns the checker of invariant I24: a subscriber receives every later
// publication that a node confirms.
func newSubscribed(s *runState, v *verdict) Checker {
	return newExpected(s, v, func(*expectation) bool { return true }, func(x *expectation) string {
		return fmt.Sprintf(", %s after the client had subscribed; the client was not warned", (x.sent - x.subscribed).Round(time.Microsecond))
	})
}

const (
	// startupPeriod is how long a node counts as just started.
	startupPeriod = 30 * time.Second
	// readinessLag is the longest time between two readiness checks of the simulator, plus the
	// time for a node to act on its own readiness.
	readinessLag = 2 * time.Second
)

// confirming checks invariant I25: a node confirms only publications that it can deliver.
type confirming struct {
	*expected
	started map[string]time.Duration // when each node last restarted or joined
}

func newConfirming(s *runState, v *verdict) Checker {
	c := &confirming{started: make(map[string]time.Duration)}
	c.expected = newExpected(s, v, c.covers, func(x *expectation) string {
		if x.strict {
			return " although that node was cut off"
		}
		return " shortly after that node had started; the client was not warned"
	})
	return c
}

// Observe implements Checker.
func (c *confirming) Observe(e *event.Event) {
	if e.Kind == event.NodeStarted && len(c.Clients()) > 0 {
		c.started[e.Node] = e.At
	}
	c.expected.Observe(e)
}

func (c *confirming) covers(x *expectation) bool {
	x.strict = c.wasCutOff(x.via, x.sent) && !c.Node(x.home).NotReady
	started, ok := c.started[x.via]
	return x.strict || ok && x.sent-started < startupPeriod
}

// wasCutOff reports whether a node has had time, since before the given moment, to notice that it
// cannot deliver. If a link between two nodes is broken, the node that is not ready has noticed.
func (c *confirming) wasCutOff(id string, at time.Duration) bool {
	n := c.Node(id)
	stoodAside := n.NotReady && at-n.ReadinessChanged > readinessLag && c.Faults.Affecting(id, "", 0)&event.Planned == 0
	return slices.ContainsFunc(c.Faults.Spans(), func(f *event.Span) bool {
		switch {
		case !f.On || at-f.Began < redWithin:
			return false
		case c.scenario.Proxied:
			return stoodAside && slices.ContainsFunc(c.Nodes, func(other *event.Node) bool { return f.Separates(id, other.ID) })
		}
		return !c.scenario.Embedded && f.Separates(id, "nats")
	})
}

// brokenLinks checks invariant I26: a broken link between two nodes is treated as a failure, but
// does not take a majority out of service.
type brokenLinks struct{ *expected }

func newBrokenLinks(s *runState, v *verdict) Checker {
	c := new(brokenLinks)
	c.expected = newExpected(s, v, c.covers, func(*expectation) string {
		return fmt.Sprintf(" while the link between the two nodes was cut; the client was not warned, moved or disconnected within %s", warnedWithin)
	})
	return c
}

func (c *brokenLinks) covers(x *expectation) bool {
	return c.scenario.Proxied && slices.ContainsFunc(c.Faults.Spans(), func(f *event.Span) bool { return f.On && f.Separates(x.via, x.home) })
}

// Observe implements Checker.
func (c *brokenLinks) Observe(e *event.Event) {
	c.expected.Observe(e)
	if e.Kind != event.Ready || e.OK || !c.scenario.Proxied {
		return
	}
	running := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *event.Node) bool { return !n.Up })
	cut := c.onlyBrokenLink()
	if cut == nil || len(running) < 3 {
		return
	}
	var reasons []string
	for _, n := range running {
		if n.NotReady {
			reasons = append(reasons, n.ID+" reports: "+n.NotReadyReason)
		}
	}
	c.countChecks(1)
	if ready := len(running) - len(reasons); 2*ready <= len(running) {
		c.recordViolation("only %d of %d nodes are ready although the only fault is %q; %s", ready, len(running), cut.Text, strings.Join(reasons, "; "))
	}
}

// onlyBrokenLink returns the active fault if it cuts exactly one link between two nodes, and no
// other fault or planned operation can still affect readiness. Otherwise, it returns nil.
func (c *brokenLinks) onlyBrokenLink() *event.Span {
	recent := slices.DeleteFunc(slices.Clone(c.Faults.Spans()), func(f *event.Span) bool { return !f.On && c.Now-f.Ended > warnedWithin })
	if len(recent) != 1 || !recent[0].On {
		return nil
	}
	links := 0
	for i, a := range c.Nodes {
		for _, b := range c.Nodes[:i] {
			if recent[0].Separates(a.ID, b.ID) {
				links++
			}
		}
	}
	if links != 1 {
		return nil
	}
	return recent[0]
}
