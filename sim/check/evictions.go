package check

import (
	"time"

	"hawser/sim/event"
)

// Eviction limits.
const (
	recoveredAfter = 30 * time.Second // how long after a fault a node may still be evicted
	fewEvictions   = 2                // evictions allowed regardless of cluster size; the limit is a third of the nodes if that is higher
)

// evictions checks invariant I13: healthy nodes are not evicted.
type evictions struct {
	*runState
	*verdict
	reported map[eviction]bool
	last     map[string]time.Duration // time of each node's last eviction
}

// eviction identifies the removal of a node from the ring, so that a removal reported by
// several nodes is counted only once.
type eviction struct {
	node        string
	incarnation int64
}

func newEvictions(s *runState, v *verdict) Checker {
	return &evictions{s, v, make(map[eviction]bool), make(map[string]time.Duration)}
}

func (c *evictions) Observe(e *event.Event) {
	if e.Kind != event.NodeEvicted || c.reported[eviction{e.Session, e.N}] || c.Settled.Happened {
		return
	}
	c.reported[eviction{e.Session, e.N}] = true
	c.countChecks(1)
	if n := c.Node(e.Session); n.Up && !n.Paused && !c.wasDisturbed(n.ID, recoveredAfter) {
		c.recordViolation("%s reports node %s as down, although that node has been running without faults for %s", e.Node, n.ID, (e.At - n.Changed).Round(time.Millisecond))
	}
	c.last[e.Session] = e.At
	recent := 0
	for _, at := range c.last {
		if e.At-at < recoveredAfter {
			recent++
		}
	}
	if limit := max(fewEvictions, len(c.Nodes)/3); recent > limit {
		c.recordViolation("%d of %d nodes were evicted within %s; at most %d evictions are allowed", recent, len(c.Nodes), recoveredAfter, limit)
	}
}

// Finish implements Checker.
func (c *evictions) Finish(time.Duration) { c.countChecks(1) }
