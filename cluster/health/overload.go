package health

import (
	"time"

	"hawser/proto/support/lateness"
)

// maxCoreExcuse is how long the missing heartbeats of a client node are blamed on its core node. The client node
// has normally connected to another core node by then.
const maxCoreExcuse = 30 * time.Second

// maxOverloadExcuse is how long a shared overload explains the silence of a client node. A starved node may need
// minutes to connect to another core node, and would have to close its clients after so long an eviction.
const maxOverloadExcuse = 5 * time.Minute

// IsOverloadShared reports whether so many nodes are late that none of them is to blame. Shifting sessions
// between them would only add to the load.
func (d *Detector) IsOverloadShared() bool { return d.isShared }

// A lateCount counts nodes, and the late ones among them.
type lateCount struct{ all, late int }

func (c *lateCount) add(isLate bool) {
	if c.all++; isLate {
		c.late++
	}
}

// isShared reports whether at least two of the nodes, and at least a quarter of them, are late.
func (c lateCount) isShared() bool { return c.late >= 2 && 4*c.late >= c.all }

// findSharedOverload returns the value of IsOverloadShared. The core nodes are also counted by themselves, because
// every other node depends on them. A voter that is late may not have read the heartbeats that report the same.
func (d *Detector) findSharedOverload(now time.Time) bool {
	var nodes, cores lateCount
	for _, m := range d.members {
		isLate := m.beat.GetLate() || d.isLate && m.suspicion.Missed(now, d.policy.Heartbeat) > 0
		nodes.add(isLate)
		if !m.record.GetNatsClient() {
			cores.add(isLate)
		}
	}
	return nodes.isShared() || cores.isShared()
}

// mayBeDelayed reports whether an overload can still explain the silence of a node.
func (d *Detector) mayBeDelayed(now time.Time, m *member) bool {
	if d.isShared && m.record.GetNatsClient() && m.suspicion.Silence(now) < maxOverloadExcuse {
		return true
	}
	isLateClient := m.record.GetNatsClient() && m.beat.GetLate() // which may have a longer lease; see package absence
	return (d.isLate || d.isShared || isLateClient) && m.suspicion.Missed(now, d.policy.Heartbeat) < lateness.Factor*d.policy.SuspectAfter
}

// isDelayedByCore reports whether m is a client node that responds to probes, and whose core node is late or has failed.
func (d *Detector) isDelayedByCore(now time.Time, m *member) bool {
	if m.beat.GetCoreNode() == "" || m.isUnreachable || m.suspicion.Silence(now) > maxCoreExcuse {
		return false
	}
	core := d.members[m.beat.GetCoreNode()]
	return core == nil || core.beat.GetLate() || core.suspicion.Missed(now, d.policy.Heartbeat) > 0
}
