package route

import "sync"

// Limit names a limit on concurrent calls.
type Limit string

// The limits that reject a call.
const (
	LimitTotal     Limit = "total"
	LimitUser      Limit = "user"
	LimitAnonymous Limit = "anonymous"
	LimitTenant    Limit = "tenant"
)

// Limits lists all limits, for metrics.
var Limits = [...]Limit{LimitTotal, LimitUser, LimitAnonymous, LimitTenant}

// A group of callers gets another slot only while more than one slot is free for every so
// many slots that it holds. A user alone therefore stops at 1/2 of the slots, the anonymous
// clients of a tenant at 4/5, and a tenant at 9/10.
const (
	heldPerFreeAnonymous = 4
	heldPerFreeTenant    = 9
	// streamWeight multiplies the free slots that a stream needs. Streams have no timeout,
	// so they must stop earlier to leave room for the other calls of the same group.
	streamWeight = 2
)

// Caller identifies the client of a call.
type Caller struct{ Tenant, User, Session string }

// group is a set of callers whose slots are counted together.
type group struct {
	limit                 Limit
	tenant, user, session string
}

// groups returns the groups of c. An anonymous session counts as a user of its own.
func (c Caller) groups() []group {
	tenant := group{limit: LimitTenant, tenant: c.Tenant}
	if c.User != "" {
		return []group{{limit: LimitUser, tenant: c.Tenant, user: c.User}, tenant}
	}
	return []group{{limit: LimitUser, tenant: c.Tenant, session: c.Session}, {limit: LimitAnonymous, tenant: c.Tenant}, tenant}
}

// Limiter bounds concurrent calls so that no user or tenant can take all slots. It is safe
// for concurrent use.
type Limiter struct {
	rejected func(Limit)

	// Guarded by mu.
	mu          sync.Mutex
	slots, used int
	held        map[group]int
}

// NewLimiter returns a Limiter with the given number of slots. If rejected is not nil, it is
// called for each rejected call.
func NewLimiter(slots int, rejected func(Limit)) *Limiter {
	return &Limiter{slots: slots, rejected: rejected, held: make(map[group]int)}
}

// Acquire takes a slot, which the caller must Release. It does not wait. The error is an
// actors.StatusError.
func (l *Limiter) Acquire(c Caller) error {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(groups, 1); err != nil {
		return err
	}
	l.add(groups, 1)
	return nil
}

// Release returns a slot.
func (l *Limiter) Release(c Caller) {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(groups, -1)
}

// checkStream reports whether a call that holds a slot may keep it as a stream.
func (l *Limiter) checkStream(c Caller) error {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(groups, -1)
	defer l.add(groups, 1)
	return l.check(groups, streamWeight)
}

// resize changes the number of slots. Calls in progress keep theirs.
func (l *Limiter) resize(slots int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots = slots
}

func (l *Limiter) add(groups []group, n int) {
	l.used += n
	for _, g := range groups {
		if l.held[g] += n; l.held[g] == 0 {
			delete(l.held, g)
		}
	}
}

func (l *Limiter) check(groups []group, weight int) error {
	free := l.slots - l.used
	if free <= 0 {
		return l.reject(LimitTotal)
	}
	for _, g := range groups {
		if free <= g.reserve(l.held[g], weight) {
			return l.reject(g.limit)
		}
	}
	return nil
}

// reserve returns how many slots a group that holds some must leave free for others.
func (g group) reserve(held, weight int) int {
	switch g.limit {
	case LimitAnonymous:
		return weight * held / heldPerFreeAnonymous
	case LimitTenant:
		return weight * held / heldPerFreeTenant
	}
	return weight * (held - 1)
}

func (l *Limiter) reject(limit Limit) error {
	if l.rejected != nil {
		l.rejected(limit)
	}
	return limitErrors[limit]
}

var limitErrors = map[Limit]failure{
	LimitTotal:     {503, "too many calls are under way on this node: try again later", true},
	LimitUser:      {503, "too many calls of this user are under way: try again later", true},
	LimitAnonymous: {503, "too many calls of anonymous clients are under way: try again later", true},
	LimitTenant:    {503, "too many calls of this tenant are under way: try again later", true},
}
