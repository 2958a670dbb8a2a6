package check

import (
	"time"

	"hawser/sim/event"
)

// ring checks invariant I6: nodes agree on the contents of each ring version and never
// revert to an older version.
type ring struct {
	*runState
	*verdict
	versions map[string]uint64   // the latest ring version that each node has installed since it started
	hashes   map[uint64]ringHash // keyed by ring version
	leaders  map[uint64]string   // keyed by Raft term
}

// ringHash records a ring hash and the first node that reported it.
type ringHash struct{ hash, node string }

func newRing(s *runState, v *verdict) Checker {
	return &ring{s, v, make(map[string]uint64), make(map[uint64]ringHash), make(map[uint64]string)}
}

func (c *ring) Observe(e *event.Event) {
	switch e.Kind {
	case event.NodeStarted:
		delete(c.versions, e.Node) // a restarted node begins with the ring version stored on its disk
	case event.RingSeen:
		c.countChecks(1)
		if before := c.versions[e.Node]; e.Seq < before {
			c.recordViolation("%s installed ring version %d after version %d", e.Node, e.Seq, before)
		}
		c.versions[e.Node] = e.Seq
		first, known := c.hashes[e.Seq]
		if !known {
			c.hashes[e.Seq] = ringHash{e.ID, e.Node}
		} else if first.hash != e.ID {
			c.recordViolation("%s reports ring version %d with hash %s, but %s reports the same version with hash %s", e.Node, e.Seq, e.ID, first.node, first.hash)
		}
	case event.LeaderSeen:
		c.countChecks(1)
		if first, known := c.leaders[e.Seq]; known && first != e.Node {
			c.recordViolation("%s claims to be the leader in term %d, but %s was already the leader in that term", e.Node, e.Seq, first)
		}
		c.leaders[e.Seq] = e.Node
	}
}

// Finish implements Checker.
func (*ring) Finish(time.Duration) {}
