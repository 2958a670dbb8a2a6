package place

import (
	"sync"

	"hawser/cluster/home"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Loads is home.Loads for the goroutines of a node.
type Loads struct {
	self string
	// Set before the first client comes.
	Own func() int // sessions here, of this very moment
	Has func(tenant, session string) bool

	mu    sync.Mutex
	known home.Loads // guarded by mu
}

// NewLoads returns loads of which only this node's are known.
func NewLoads(self string, own func() int) *Loads {
	return &Loads{self: self, Own: own, Has: func(string, string) bool { return false }}
}

// Take keeps what a leader says.
func (l *Loads) Take(m *clusterv1.Loads) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known.Take(m)
}

// of is a ring.Load.
func (l *Loads) of(node string) (sessions, most int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known.Of(node)
}

// destination returns the node to which a drain sends a session.
func (l *Loads) destination(v *ring.View, tenant, session string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known.Destination(v, tenant, session)
}

// counted returns how many sessions a node had at the leader's last report.
func (l *Loads) counted(node string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known.Counted(node)
}

// place returns the node that is to serve the client of a session, which has
// reached this one.
func (l *Loads) place(v *ring.View, s home.Session, draw float64) string {
	entry := l.entry(s)
	entry.Draw = draw
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known.Place(v, entry, s)
}

// where is place for a mere question: no client need come after it, so none is
// counted. Only a node at its bound names another one.
func (l *Loads) where(v *ring.View, s home.Session) string {
	entry := l.entry(s)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known.Where(v, entry, s)
}

func (l *Loads) entry(s home.Session) home.Entry {
	return home.Entry{Self: l.self, Own: l.Own(), Has: s.Node == l.self && l.Has(s.Tenant, s.ID)}
}
