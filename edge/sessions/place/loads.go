package place

import (
	"sync"

	"hawser/cluster/home"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/lateness"
)

// Loads wraps home.Loads so that it is safe for concurrent use.
type Loads struct {
	self string
	// Set before the first client connects.
	LocalSessions func() int // current number of sessions on this node
	HasSession    func(tenant, session string) bool
	Pools         Pools
	Lateness      *lateness.Meter // may be nil

	mu      sync.Mutex
	reports home.Loads // guarded by mu
}

// NewLoads returns a Loads that contains only this node's load until the first report
// arrives.
func NewLoads(self string, own func() int) *Loads {
	return &Loads{self: self, LocalSessions: own, HasSession: func(string, string) bool { return false }}
}

// Update stores a load report from the leader.
func (l *Loads) Update(m *clusterv1.Loads) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reports.Update(m)
}

// loadOf implements ring.Load.
func (l *Loads) loadOf(node string) (sessions, most int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports.Of(node)
}

// isOverloaded reports whether this node or much of the cluster is late.
func (l *Loads) isOverloaded() bool { return l.Lateness.IsLate() || l.IsOverloadShared() }

// IsOverloadShared reports whether much of the cluster was late at the time of the leader's last report.
func (l *Loads) IsOverloadShared() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports.IsOverloaded()
}

// drainDestination returns the node that a session moves to during a drain.
func (l *Loads) drainDestination(v *ring.View, tenant, session string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports.Destination(l.Pools.viewFor(v, tenant, session), tenant, session)
}

// reportedSessions returns a node's session count from the leader's last report.
func (l *Loads) reportedSessions(node string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports.Counted(node)
}

// placeSession returns the node that should serve a session whose client has connected to this
// node.
func (l *Loads) placeSession(v *ring.View, s home.Session, draw float64) string {
	entry := l.entry(s)
	entry.Random = draw
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports.Place(l.Pools.viewFor(v, s.Tenant, s.ID), entry, s)
}

// lookup is like placeSession, but does not count the session toward the chosen node's load,
// because the client might never connect. It chooses a different node only if the local
// node has reached its load limit.
func (l *Loads) lookup(v *ring.View, s home.Session) string {
	entry := l.entry(s)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports.Choose(l.Pools.viewFor(v, s.Tenant, s.ID), entry, s)
}

func (l *Loads) entry(s home.Session) home.Entry {
	return home.Entry{
		Self:       l.self,
		Own:        l.LocalSessions(),
		HasSession: s.Node == l.self && l.HasSession(s.Tenant, s.ID),
		IsLate:     l.Lateness.IsLate(),
	}
}
