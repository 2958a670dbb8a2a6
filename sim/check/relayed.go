package check

import (
	"slices"
	"time"

	"hawser/sim/event"
)

// relayed checks invariant I17: few clients remain relayed through another node.
type relayed struct {
	*runState
	*verdict
	changed time.Duration // time of the last fault, planned operation or ring change
}

func newRelayed(s *runState, v *verdict) Checker { return &relayed{runState: s, verdict: v} }

func (c *relayed) Observe(e *event.Event) {
	switch e.Kind {
	case event.FaultBegan, event.FaultEnded, event.NodeStarted, event.NodeStopped, event.NodeCrashed, event.RingSeen:
		c.changed = e.At
	case event.Settled:
		if e.At >= c.changed+time.Minute && !c.weightsChanged() {
			c.checkRelays()
		}
	}
}

func (c *relayed) checkRelays() {
	const part = 50
	online, away := 0, 0
	for _, client := range c.Clients() {
		if !client.Online || client.Entry == "" || c.hostile[client.Name] {
			continue
		}
		online++
		if client.Entry != client.Node {
			away++
		}
	}
	c.countChecks(online)
	if away > online/part+1 {
		c.recordViolation("%d of %d clients are still relayed through another node", away, online)
	}
}

// weightsChanged reports whether a recent step may have given the nodes different weights.
func (c *relayed) weightsChanged() bool {
	return slices.ContainsFunc(c.Faults.Spans(), func(s *event.Span) bool { return s.Code == "F83" })
}

// Finish implements Checker.
func (*relayed) Finish(time.Duration) {}
