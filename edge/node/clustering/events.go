package clustering

import (
	"sync"

	clusterv1 "hawser/proto/cluster/v1"
)

// eventRelay forwards cluster events to the admin server, which streams them to operators.
// The relay is needed because the admin server is opened after the components that produce
// the events. The zero value is ready to use, and the methods are safe for concurrent use.
type eventRelay struct {
	mu     sync.Mutex // held while forwarding, so that leader changes stay in order
	admin  eventSink  // nil until Attach is called
	leader string
}

// eventSink contains the methods of admin.Server that an eventRelay calls. They must not
// block.
type eventSink interface {
	LeaderChanged(leader string)
	HealthChanged(node, what, reason string)
}

// Attach starts forwarding events to the given sink. If the leader is already known, Attach
// first sends an event that identifies the leader.
func (s *eventRelay) Attach(a eventSink) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.admin = a
	if s.leader != "" {
		a.LeaderChanged(s.leader)
	}
}

// LeaderChanged forwards a leadership change. An empty string means that there is no
// leader.
func (s *eventRelay) LeaderChanged(leader string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = leader
	if s.admin != nil {
		s.admin.LeaderChanged(leader)
	}
}

// Event forwards an event from the failure detector of any node.
func (s *eventRelay) Event(e *clusterv1.ClusterEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.admin != nil {
		s.admin.HealthChanged(e.GetNode(), e.GetKind(), e.GetReason())
	}
}
