package membership

import (
	"sync/atomic"

	"hawser/cluster/detector"
	"hawser/cluster/placement"
)

// Leader tracks the current Raft leader as seen by this node. The zero value has no known
// leader. Its methods never block.
type Leader struct {
	group   atomic.Pointer[placement.Group]  // nil if this node does not run Raft
	control atomic.Pointer[detector.Monitor] // nil until the failure detector starts
}

// ID returns the leader's node ID. A voter obtains the ID from Raft. Any other node obtains
// it from the response to its last heartbeat.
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

// IsLocal reports whether this node is the leader.
func (l *Leader) IsLocal() bool {
	g := l.group.Load()
	return g != nil && g.IsLeader()
}
