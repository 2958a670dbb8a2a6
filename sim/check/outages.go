package check

import (
	"slices"
	"strings"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// An outage is a partition or the loss of a region. The checkers in this file skip an outage if
// another kind of fault occurred recently, because that fault could cause the same symptoms.

func isOutage(f *event.Span) bool {
	return f.Code == scenario.PartitionCode || f.Code == scenario.LoseRegionCode
}

// outageRegion returns the region that an outage affects. The text of the fault has the form
// "VERB REGION ...".
func outageRegion(f *event.Span) string { return strings.Fields(f.Text)[1] }

func (s *runState) hasRecentFault(matches func(*event.Span) bool) bool {
	return slices.ContainsFunc(s.Faults.Spans(), func(f *event.Span) bool { return (f.On || s.Now-f.Ended <= s.times.aftermathLimit()) && matches(f) })
}

func (s *runState) hasOtherFaults() bool {
	return s.hasRecentFault(func(f *event.Span) bool { return !isOutage(f) })
}

func (s *runState) wasLost(region string) bool {
	return s.hasRecentFault(func(f *event.Span) bool { return f.Code == scenario.LoseRegionCode && outageRegion(f) == region })
}

// isAway reports whether a client's latest connection was outside its preferred region.
func (s *runState) isAway(client string) bool {
	return s.scenario.RegionOf(s.Client(client).Node) != s.scenario.RegionOf(client)
}

// outageTimer runs a check at a fixed time after each outage begins, if the outage is still active.
type outageTimer struct {
	state   *runState
	within  time.Duration
	check   func(*event.Span)
	pending []*event.Span
}

func (t *outageTimer) observe(e *event.Event) {
	if spans := t.state.Faults.Spans(); e.Kind == event.FaultBegan && !strings.Contains(e.ID, ".") && isOutage(spans[len(spans)-1]) {
		t.pending = append(t.pending, spans[len(spans)-1])
	}
}

// Advance implements clocked.
func (t *outageTimer) Advance(at time.Duration) {
	for ; len(t.pending) > 0 && at > t.pending[0].Began+t.within; t.pending = t.pending[1:] {
		if f := t.pending[0]; f.On && !t.state.hasOtherFaults() {
			t.check(f)
		}
	}
}

// Finish implements Checker.
func (t *outageTimer) Finish(at time.Duration) { t.Advance(at) }

// independent checks invariant I22: an outage does not disturb a healthy region.
type independent struct {
	*runState
	*verdict
}

func newIndependent(s *runState, v *verdict) Checker { return &independent{s, v} }

func (c *independent) Observe(e *event.Event) {
	if len(c.scenario.Regions) == 0 || c.hostile[e.Client] {
		return
	}
	crowd, _ := c.scenario.GroupOf(e.Client)
	isLocal := crowd != nil && !crowd.FailsOver() && crowd.State == 0
	switch {
	case e.Kind == event.FaultEnded && !strings.Contains(e.ID, "."):
		for _, n := range c.Nodes {
			if c.isBystander(n.ID) {
				c.countChecks(1)
			}
		}
	case e.Kind == event.Ready && !e.OK && c.isBystander(e.Node):
		c.recordViolation("%s stopped being ready although its own region had no fault: %s", e.Node, e.Text)
	case e.Kind == event.NodeEvicted && c.isBystander(e.Session):
		c.recordViolation("%s was evicted although its own region had no fault", e.Session)
	case e.Kind == event.Disconnected && c.isBystander(e.Client) && c.isBystander(e.Node) && !c.scenario.Lossy():
		c.recordViolation("%s was disconnected from %s with cause %s although its own region had no fault", e.Client, e.Node, e.Cause)
	case isLocal && e.Kind == event.DegradedNotified && e.OK && c.isBystander(e.Client):
		c.recordViolation("%s uses only local channels, but was notified that %s was degraded: %s", e.Client, e.Node, e.Text)
	case e.Kind == event.Gap && e.Epoch == "" && c.ledger.changingConnection(e.Client): // a move
	case isLocal && e.Kind == event.Gap && c.isBystander(e.Client):
		c.recordViolation("%s was notified of a gap on the local channel %s although its own region had no fault", e.Client, e.Channel)
	}
}

// isBystander reports whether the host must be unaffected: the only recent faults are outages, and
// none of them was the loss of the host's own region.
func (c *independent) isBystander(host string) bool {
	return !c.Settled.Happened && c.hasRecentFault(isOutage) && !c.hasOtherFaults() && !c.wasLost(c.scenario.RegionOf(host))
}

// Finish implements Checker.
func (*independent) Finish(time.Duration) {}

// toldWithin is the time allowed for a node to notice that a link is down and notify its clients.
const toldWithin = 7 * time.Second

// told checks invariant I23: clients are notified when a channel's home becomes unreachable, and
// when it becomes reachable again.
type told struct {
	*runState
	*verdict
	timers   []*outageTimer
	degraded map[string]bool // by client
}

func newTold(s *runState, v *verdict) Checker {
	c := &told{runState: s, verdict: v, degraded: make(map[string]bool)}
	// The second check covers the clients that have reconnected or failed over during the outage.
	for _, within := range []time.Duration{toldWithin, time.Minute} {
		c.timers = append(c.timers, &outageTimer{state: s, within: within, check: func(f *event.Span) { c.checkTold(f, within) }})
	}
	return c
}

// Advance implements clocked.
func (c *told) Advance(at time.Duration) {
	for _, t := range c.timers {
		t.Advance(at)
	}
}

// Finish implements Checker.
func (c *told) Finish(at time.Duration) { c.Advance(at) }

func (c *told) Observe(e *event.Event) {
	for _, t := range c.timers {
		t.observe(e)
	}
	switch e.Kind {
	case event.DegradedNotified:
		c.degraded[e.Client] = e.OK
	case event.Disconnected, event.ClientEnded:
		delete(c.degraded, e.Client)
	case event.Settled:
		if len(c.scenario.Regions) == 0 || e.At-c.Healed.At < c.times.reconnectLimit() {
			return
		}
		for _, name := range sortedKeys(c.degraded) {
			if c.degraded[name] {
				c.recordViolation("%s has not been notified that delivery is restored, although the last fault ended at %.3fs", name, c.Healed.At.Seconds())
			}
		}
	}
}

func (c *told) checkTold(f *event.Span, after time.Duration) {
	for _, name := range sortedKeys(c.Clients()) {
		who, target := c.Client(name), outageRegion(f)
		crowd, _ := c.scenario.GroupOf(name)
		region := c.scenario.RegionOf(who.Node)
		if crowd == nil || crowd.Home == "" || crowd.Home == region || target != crowd.Home && target != region ||
			!who.Online || who.Since > f.Began+after-toldWithin || who.Cut.Happened || !c.Node(who.Node).Up || c.hostile[name] {
			continue
		}
		c.countChecks(1)
		if !c.degraded[name] {
			c.recordViolation("%s in region %s had not been notified that its channels were unavailable %s after %q began", name, region, after, f.Text)
		}
	}
}

// returnWithin is the time allowed for a client to return to its region after the last fault. The SDK
// returns after two consecutive successful health checks, and checks once a minute on average.
const returnWithin = 4 * time.Minute

// failover checks invariant L9: clients leave a lost region and return to it later.
type failover struct {
	*runState
	*verdict
	outageTimer
	left map[string]bool // clients that have used another region
}

func newFailover(s *runState, v *verdict) Checker {
	c := &failover{runState: s, verdict: v, left: make(map[string]bool)}
	c.outageTimer = outageTimer{state: s, within: s.times.reconnectLimit() + 15*time.Second, check: c.checkLeft}
	return c
}

func (c *failover) Observe(e *event.Event) {
	c.observe(e)
	switch {
	case e.Kind == event.Connected && c.isAway(e.Client):
		c.left[e.Client] = true
	case e.Kind == event.Settled && e.At-c.Healed.At >= returnWithin:
		for _, name := range sortedKeys(c.left) {
			c.countChecks(1)
			if who := c.Client(name); who.Online && c.isAway(name) {
				c.recordViolation("%s is still connected to %s and has not returned to region %s, although the last fault ended at %.3fs", name, who.Node,
					c.scenario.RegionOf(name), c.Healed.At.Seconds())
			}
		}
	}
}

func (c *failover) checkLeft(f *event.Span) {
	lost := outageRegion(f)
	if f.Code != scenario.LoseRegionCode || slices.ContainsFunc(c.scenario.RegionNames(), func(r string) bool { return r != lost && c.wasLost(r) }) {
		return
	}
	for _, name := range sortedKeys(c.Clients()) {
		who := c.Client(name)
		if crowd, _ := c.scenario.GroupOf(name); crowd == nil || !crowd.FailsOver() || c.scenario.RegionOf(name) != lost || !who.EverConnected || who.Ended || c.hostile[name] {
			continue
		}
		c.countChecks(1)
		if !who.Online || !c.isAway(name) {
			c.recordViolation("%s had not connected to another region %s after %q began", name, c.within, f.Text)
		}
	}
}
