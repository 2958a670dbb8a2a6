package route

import (
	"sync"

	"hawser/proto/support/fair"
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

// callShares and streamShares hold the share of each group of callers. Streaming RPCs do not
// time out, so their smaller shares leave room for other calls from the same user or tenant.
var (
	callShares   = map[Limit]fair.Share{LimitUser: {Num: 1, Den: 2}, LimitAnonymous: {Num: 4, Den: 5}, LimitTenant: {Num: 9, Den: 10}}
	streamShares = map[Limit]fair.Share{LimitUser: {Num: 1, Den: 3}, LimitAnonymous: {Num: 2, Den: 3}, LimitTenant: {Num: 9, Den: 11}}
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
	// RefuseTenant, if it is set before the first call, is called when a tenant or its anonymous
	// clients have used up their share with the given number of calls. If it returns an error,
	// the call fails with that error and is not passed to the rejected callback.
	RefuseTenant func(tenant string, calls int) error

	rejected func(Limit)

	mu    sync.Mutex
	slots fair.Counter[group] // guarded by mu
}

// NewLimiter returns a Limiter with the given number of slots. The rejected callback, which
// may be nil, is called for each call that exceeds a limit.
func NewLimiter(slots int, rejected func(Limit)) *Limiter {
	return &Limiter{slots: fair.Counter[group]{Capacity: slots}, rejected: rejected}
}

// Acquire takes a slot without blocking. The caller must return the slot with Release. If
// no slot is available, the error is a ports.StatusError.
func (l *Limiter) Acquire(c Caller) error {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(groups, callShares); err != nil {
		return err
	}
	l.slots.Add(1, groups...)
	return nil
}

// Release returns a slot that was taken with Acquire.
func (l *Limiter) Release(c Caller) {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots.Add(-1, groups...)
}

// checkStream returns an error if a call that has already acquired a slot exceeds the
// stricter limit for streaming RPCs.
func (l *Limiter) checkStream(c Caller) error {
	groups := c.groups()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots.Add(-1, groups...)
	defer l.slots.Add(1, groups...)
	return l.check(groups, streamShares)
}

// resize changes the number of slots. Calls in progress keep their slots.
func (l *Limiter) resize(slots int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots.Capacity = slots
}

func (l *Limiter) check(groups []group, shares map[Limit]fair.Share) error {
	free := l.slots.Free()
	if free <= 0 {
		return l.reject(LimitTotal)
	}
	for _, g := range groups {
		held := l.slots.Held(g)
		if g.limit == LimitUser {
			held-- // so that a user with one streaming RPC can still make a call
		}
		if shares[g.limit].Admits(held, free, 1) {
			continue
		}
		if g.limit != LimitUser && l.RefuseTenant != nil {
			if err := l.RefuseTenant(g.tenant, held); err != nil {
				return err
			}
		}
		return l.reject(g.limit)
	}
	return nil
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
