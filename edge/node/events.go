package node

import (
	"sync"

	clusterv1 "hawser/proto/cluster/v1"
)

// This file shows operators what happens in the cluster: on the streams of a node's admin
// endpoint, which is opened after the parts that see it happen. It has no goroutines.

// formatEvent passes events to the admin endpoint, once there is one. The zero value is ready, and
// any goroutine may call its methods.
type formatEvent struct {
	mu     sync.Mutex // held while an event is added, so that the last leader is the present one
	admin  changes    // nil before Begin
	leader string
}

// changes is what a formatEvent uses of admin.Server. Its methods do not block.
type changes interface {
	LeaderChanged(leader string)
	HealthChanged(node, what, reason string)
}

// Begin shows events on a from now on, and first which node leads already.
func (s *formatEvent) Begin(a changes) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.admin = a
	if s.leader != "" {
		a.LeaderChanged(s.leader)
	}
}

// LeaderChanged shows a change of leadership; "" is no leader.
func (s *formatEvent) LeaderChanged(leader string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = leader
	if s.admin != nil {
		s.admin.LeaderChanged(leader)
	}
}

// Event shows what the failure detector of any node saw.
func (s *formatEvent) Event(e *clusterv1.ClusterEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.admin != nil {
		s.admin.HealthChanged(e.GetNode(), e.GetKind(), e.GetReason())
	}
}
