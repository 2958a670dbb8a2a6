package usage

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/tenants"
	"hawser/proto/support/wakeup"
)

// Deps holds the dependencies of a Meter. The functions must not block. All fields except
// Stored and Observe are required.
type Deps struct {
	Node    string // the ID of this node
	Tenants *tenants.Registry
	// Connections returns the number of a tenant's authenticated connections on this node.
	Connections func(tenant string) int
	// Connected returns the names of all tenants that have such connections.
	Connected func() []string
	// Stored returns the size of a tenant's stored data.
	Stored func(tenant string) (historyBytes, stateBytes int64)
	// Send sends a report to Meter.Receive on all nodes.
	Send func(report []byte) error
	// IsGone reports whether the cluster has evicted or removed a node, or the node has left.
	IsGone func(node string) bool
	// Observe is called about once a second with this node's active tenants.
	Observe func([]Sample)
}

// Sample describes a tenant's use of this node.
type Sample struct {
	Tenant                   string
	Limits                   tenants.Limits
	Connections              int64
	HistoryBytes, StateBytes int64 // for the whole cluster
	Counts                         // since the previous sample
}

// Meter counts the usage of the registered tenants and enforces their limits. It is safe for
// concurrent use.
type Meter struct {
	// Immutable after New.
	deps    Deps
	changed chan struct{} // wakes Run when the tenants change; capacity 1, never closed

	accounts                atomic.Pointer[map[string]*account] // replaced when the tenants change
	acceptRate, acceptBurst atomic.Int64
	completeDue             atomic.Bool // a peer has requested a complete report

	// Owned by Run.
	sampledAt time.Time
	announced bool // the first report has been sent

	mu     sync.Mutex
	active map[*account]struct{} // guarded by mu
	peers  map[string]*peer      // guarded by mu
}

// New returns a Meter for the tenants in deps.Tenants. Call Run to share its counts.
func New(deps Deps) *Meter {
	m := &Meter{
		deps:    deps,
		changed: make(chan struct{}, 1),
		active:  make(map[*account]struct{}),
		peers:   make(map[string]*peer),
	}
	m.accounts.Store(new(map[string]*account))
	deps.Tenants.Watch(func(_, next *tenants.Set) { m.setTenants(next) })
	return m
}

func (m *Meter) setTenants(set *tenants.Set) {
	accounts := make(map[string]*account, set.Len())
	for t := range set.All() {
		a := m.account(t.Name)
		if a == nil || a.created != t.Created {
			a = &account{name: t.Name, created: t.Created, since: time.Now()}
		}
		a.mu.Lock()
		if a.state != nil && a.limits.MessagesPerSecond != t.Limits.MessagesPerSecond {
			a.state.messages = bucket{} // a debt from a high limit would block a low limit for a long time
		}
		a.limits = t.Limits
		a.mu.Unlock()
		accounts[t.Name] = a
	}
	m.accounts.Store(&accounts)
	wakeup.Send(m.changed)
}

// account returns the account of a tenant, or nil if the name is not registered.
func (m *Meter) account(tenant string) *account { return (*m.accounts.Load())[tenant] }

// IsRegistered reports whether the Meter counts a tenant.
func (m *Meter) IsRegistered(tenant string) bool { return m.account(tenant) != nil }

// unlockActive unlocks an account and makes it active.
func (m *Meter) unlockActive(a *account) {
	wasActive := a.state.active
	a.state.active = true
	a.mu.Unlock()
	if !wasActive {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.active[a] = struct{}{}
	}
}

// CountDeliveries counts publications that were queued for a tenant's clients, and their total size.
func (m *Meter) CountDeliveries(tenant string, deliveries, bytes int) {
	a := m.account(tenant)
	if a == nil {
		return
	}
	s := a.lock()
	defer m.unlockActive(a)
	s.local.Deliveries += uint64(deliveries)
	s.local.DeliveredBytes += uint64(bytes)
}

// CountRefusal counts a refusal by a limit that another component enforces. The limit is one of
// tenants.LimitNames.
func (m *Meter) CountRefusal(tenant, limit string) {
	if a := m.account(tenant); a != nil {
		a.lock().countRefusal(limit, time.Now())
		m.unlockActive(a)
	}
}

// Usage returns a tenant's use of the whole cluster. The result is zero if the name is not registered.
func (m *Meter) Usage(tenant string) tenants.Usage {
	a := m.account(tenant)
	if a == nil {
		return tenants.Usage{}
	}
	u := tenants.Usage{Connections: int64(m.deps.Connections(tenant)), Since: a.since.UTC().Truncate(time.Second)}
	u.HistoryBytes, u.StateBytes = m.stored(tenant)
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.state
	if s == nil {
		return u
	}
	u.MessagesPerSecond = s.load.messages
	u.DeliveriesPerSecond = s.load.deliveries
	u.AtLimit = recentLimits(s.refusedAt, time.Now())
	for _, l := range s.peers {
		u.Connections += l.connections
		u.MessagesPerSecond += l.messages
		u.DeliveriesPerSecond += l.deliveries
	}
	total := s.local
	total.Add(s.remote)
	u.Messages = total.Messages
	u.Deliveries = total.Deliveries
	u.DeliveredBytes = total.DeliveredBytes
	u.Refused = refusalsByName(total)
	return u
}

func (m *Meter) stored(tenant string) (historyBytes, stateBytes int64) {
	if m.deps.Stored == nil {
		return 0, 0
	}
	return m.deps.Stored(tenant)
}

// refusalsByName returns the refusal counters that are not zero, or nil.
func refusalsByName(c Counts) (byName map[string]uint64) {
	for i, n := range c.Refused {
		if n == 0 {
			continue
		}
		if byName == nil {
			byName = make(map[string]uint64)
		}
		byName[tenants.LimitNames[i]] = n
	}
	return byName
}

// Limited describes a tenant that this node has refused during the last minute.
type Limited struct {
	Tenant string
	Limits tenants.Limits
	Names  []string // the limits that caused the refusals
}

// Limited returns the tenants that this node has refused during the last minute, sorted by name.
func (m *Meter) Limited() (all []Limited) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	for a := range m.active {
		if names := recentLimits(a.lock().refusedHereAt, now); names != nil && m.account(a.name) == a {
			all = append(all, Limited{a.name, a.limits, names})
		}
		a.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b Limited) int { return cmp.Compare(a.Tenant, b.Tenant) })
	return all
}
