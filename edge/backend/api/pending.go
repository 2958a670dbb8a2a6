package api

import (
	"container/list"
	"context"
	"slices"
	"sync"
)

// pendingBudget throttles publications and direct messages, so that a broadcast or a batch
// cannot overflow the Broker's queues. The budget is measured in bytes. Small messages are
// counted as if they had a minimum size, so the budget also limits the number of messages.
//
// A single tenant can use at most three quarters of the budget, and waiting tenants are
// served in round-robin order. A call waits for at most one reservation at a time, so the
// wait queues cannot grow beyond the number of call slots.
type pendingBudget struct {
	// Immutable after newPendingBudget.
	limit, tenantLimit      int
	publicationMin, sendMin int
	admit                   func(tenant string) error // Deps.AdmitMessage; set before the first reservation

	mu      sync.Mutex
	used    int
	tenants map[string]*tenantBudget // tenants that are using part of the budget or are waiting for a reservation
	turns   []*tenantBudget          // tenants that are waiting for a reservation, in the order in which they will be served
}

// tenantBudget holds one tenant's usage and wait queue. It is guarded by pendingBudget.mu.
type tenantBudget struct {
	name    string
	used    int
	waiting list.List // list of *reservation, oldest first
}

// reservation is a request for some of the bytes in a pendingBudget.
type reservation struct {
	cost    int
	granted chan struct{} // closed, with pendingBudget.mu held, when the reservation is granted
}

func newPendingBudget(maxBytes, maxPublications, maxSends int) *pendingBudget {
	return &pendingBudget{limit: maxBytes, tenantLimit: maxBytes - maxBytes/4, tenants: make(map[string]*tenantBudget),
		publicationMin: (maxBytes + maxPublications - 1) / maxPublications, sendMin: (maxBytes + maxSends - 1) / maxSends}
}

// reservePublication waits until there is room for a publication of the given size in
// bytes. The caller must call release exactly once, after the Broker has finished with the
// publication. If ctx is done before there is room, reservePublication returns
// errNotStarted. It fails immediately if the tenant has reached its rate limit.
func (b *pendingBudget) reservePublication(ctx context.Context, tenant string, size int) (release func(), err error) {
	return b.reserve(ctx, tenant, max(size, b.publicationMin))
}

// reserveSend is like reservePublication, but for a direct message. A direct message passes
// through the same queue as a publication, but it then remains pending until a response
// arrives.
func (b *pendingBudget) reserveSend(ctx context.Context, tenant string, size int) (release func(), err error) {
	return b.reserve(ctx, tenant, max(size, b.publicationMin, b.sendMin))
}

func (b *pendingBudget) reserve(ctx context.Context, tenant string, cost int) (release func(), err error) {
	if c, _ := ctx.Value(callerKey{}).(*caller); c == nil || !c.admitted {
		if err := b.admitMessage(tenant); err != nil {
			return nil, err
		}
	}
	cost = min(cost, b.tenantLimit)
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.tenants[tenant]
	if t == nil {
		t = &tenantBudget{name: tenant}
		b.tenants[tenant] = t
	}
	if len(b.turns) == 0 && t.used+cost <= b.tenantLimit && b.used+cost <= b.limit { // no tenant is waiting, and there is room
		b.used += cost
		t.used += cost
		return b.releaseFunc(t, cost), nil
	}
	r := &reservation{cost: cost, granted: make(chan struct{})}
	element := t.waiting.PushBack(r)
	if t.waiting.Len() == 1 {
		b.turns = append(b.turns, t)
	}
	if b.grantWaiting(); !r.isGranted() {
		b.mu.Unlock()
		select {
		case <-r.granted:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
	if r.isGranted() {
		return b.releaseFunc(t, cost), nil
	}
	if t.waiting.Remove(element); t.waiting.Len() == 0 {
		b.turns = slices.DeleteFunc(b.turns, func(other *tenantBudget) bool { return other == t })
	}
	b.removeIfUnused(t)
	b.grantWaiting()
	return nil, errNotStarted
}

// admitMessage applies the tenant's rate limit to one message.
func (b *pendingBudget) admitMessage(tenant string) error {
	if b.admit == nil {
		return nil
	}
	return b.admit(tenant)
}

func (r *reservation) isGranted() bool {
	select {
	case <-r.granted:
		return true
	default:
		return false
	}
}

func (b *pendingBudget) releaseFunc(t *tenantBudget, cost int) func() {
	return func() { b.release(t, cost) }
}

func (b *pendingBudget) release(t *tenantBudget, cost int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= cost
	t.used -= cost
	b.removeIfUnused(t)
	b.grantWaiting()
}

// grantWaiting grants waiting reservations as long as there is room. It skips any tenant
// that has reached its own limit. It does not skip a message that is too large for the
// remaining budget, because smaller messages could then delay that message indefinitely.
// The caller must hold mu.
func (b *pendingBudget) grantWaiting() {
	for i := 0; i < len(b.turns); {
		t := b.turns[i]
		r := t.waiting.Front().Value.(*reservation)
		if t.used+r.cost > b.tenantLimit {
			i++
			continue
		}
		if b.used+r.cost > b.limit {
			return
		}
		b.used += r.cost
		t.used += r.cost
		t.waiting.Remove(t.waiting.Front())
		close(r.granted)
		if b.turns = slices.Delete(b.turns, i, i+1); t.waiting.Len() > 0 {
			b.turns = append(b.turns, t)
		}
	}
}

// removeIfUnused removes an idle tenant, so that the tenants map does not grow without
// bound. The caller must hold mu.
func (b *pendingBudget) removeIfUnused(t *tenantBudget) {
	if t.used == 0 && t.waiting.Len() == 0 {
		delete(b.tenants, t.name)
	}
}
