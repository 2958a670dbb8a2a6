package membership

import (
	"sync/atomic"

	"hawser/cluster/detector"
	"hawser/cluster/placement"
)

// Leader is the voter that leads, as far as this node knows. The zero value knows
// none yet. Its methods answer from memory.
type Leader struct {
	group   atomic.Pointer[placement.Group]  // nil: this node is no voter, or not yet
	control atomic.Pointer[detector.Control] // nil before the first heartbeat
}

// ID returns the leader's id: from Raft on a voter, else from the answer to the
// last heartbeat.
func (l *Leader) ID() (id string, ok bool) {
	if g := l.group.Load(); g != nil {
		if id, ok := g.Leader(); ok {
			return id, true
		}
	}
	if c := l.control.Load(); c != nil {
		return c.Leader()
	}
	return "", false
}

// IsHere reports whether this node leads.
func (l *Leader) IsHere() bool {
	g := l.group.Load()
	return g != nil && g.IsLeader()
}
