package route

import (
	"sync"

	"hawser/proto/support/status"
)

// Limit identifies a limit on concurrent calls.
type Limit string

// The limits that can reject a call. The values are used as metric labels.
const (
	LimitTotal     Limit = "total"
	LimitUser      Limit = "user"
	LimitAnonymous Limit = "anonymous"
	LimitTenant    Limit = "tenant"
)

// Limits lists all limits, so that their metrics can be created in advance.
var Limits = [...]Limit{LimitTotal, LimitUser, LimitAnonymous, LimitTenant}

// These constants determine how many concurrent calls a group of callers may make for each
// unit of capacity that remains free. On an otherwise idle node, a single user can take 1/2
// of the capacity. The anonymous clients of a tenant can take 4/5, and a whole tenant can
// take 9/10.
const (
	heldPerFreeAnonymous = 4
	heldPerFreeTenant    = 9
	// streamWeight is the factor by which a streaming RPC needs more free capacity than a
	// unary call in order to start. Streaming RPCs do not time out, so this stricter limit
	// leaves room for other calls from the same user or tenant.
	streamWeight = 2
)

// Caller identifies the client that makes a call.
type Caller struct{ Tenant, User, Session string }

// group is a set of callers whose concurrent calls are counted together.
type group struct {
	limit                 Limit
	tenant, user, session string
}

// groups returns the groups that c belongs to. Each anonymous session is treated as a
// separate user.
func (c Caller) groups() []group {
	tenant := group{limit: LimitTenant, tenant: c.Tenant}
	if c.User != "" {
		return []group{{limit: LimitUser, tenant: c.Tenant, user: c.User}, tenant}
	}
	return []group{{limit: LimitUser, tenant: c.Tenant, session: c.Session}, {limit: LimitAnonymous, tenant: c.Tenant}, tenant}
}

// Limiter limits concurrent calls so that no single user or tenant can use all of the
// capacity. Each call occupies one slot. A Limiter is safe for concurrent use.
type Limiter struct {
	rejected func(Limit)

	// Guarded by mu.
	mu          sync.Mutex
	slots, used int
	held        map[group]int
}

// NewLimiter returns a Limiter with the given number of slots. The rejected callback, which
// may be nil, is called for each call that exceeds a limit.
func NewLimiter(slots int, rejected func(Limit)) *Limiter {
	return &Limiter{slots: slots, rejected: rejected, held: make(map[group]int)}
}

// Acquire takes a slot without blocking. The caller must return the slot with Release. If
// no slot is available, the error is a ports.StatusError.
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

// Release returns a slot that was taken with Acquire.
func (l *Limiter) Release(c Caller) {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(groups, -1)
}

// checkStream returns an error if a call that has already acquired a slot exceeds the
// stricter limit for streaming RPCs.
func (l *Limiter) checkStream(c Caller) error {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(groups, -1)
	defer l.add(groups, 1)
	return l.check(groups, streamWeight)
}

// resize changes the number of slots. Calls in progress keep their slots.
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
		if free <= g.reservedSlots(l.held[g], weight) {
			return l.reject(g.limit)
		}
	}
	return nil
}

// reservedSlots returns the number of slots that must remain free for other groups, given the
// number of slots that g is using.
func (g group) reservedSlots(held, weight int) int {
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

var limitErrors = map[Limit]status.Error{
	LimitTotal:     status.Temporary(status.Unavailable, "too many calls are in progress on this node; try again later"),
	LimitUser:      status.Temporary(status.Unavailable, "too many calls are in progress for this user; try again later"),
	LimitAnonymous: status.Temporary(status.Unavailable, "too many calls are in progress for anonymous clients; try again later"),
	LimitTenant:    status.Temporary(status.Unavailable, "too many calls are in progress for this tenant; try again later"),
}
