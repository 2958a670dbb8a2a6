package api

import (
	"container/list"
	"context"
	"slices"
	"sync"
)

// pendingBudget paces publications and direct messages, so that a broadcast or a batch does not
// overflow the queues of the Broker. The budget is in bytes. A small message is charged a minimum,
// which also limits the number of messages. One tenant can hold at most three quarters of the budget,
// and tenants that wait take turns. A call has at most one waiting reservation, so the call slots
// limit the queues.
type pendingBudget struct {
	// Immutable after newPendingBudget.
	limit, tenantLimit      int
	publicationMin, sendMin int

	mu      sync.Mutex
	used    int
	tenants map[string]*tenantBudget // that hold a part of the budget or wait
	turns   []*tenantBudget          // that wait, the next one first
}

// tenantBudget is guarded by pendingBudget.mu.
type tenantBudget struct {
	name    string
	used    int
	waiting list.List // of *reservation, oldest first
}

// reservation is a request for a part of the budget.
type reservation struct {
	cost    int
	granted chan struct{} // closed under pendingBudget.mu
}

func newPendingBudget(maxBytes, maxPublications, maxSends int) *pendingBudget {
	return &pendingBudget{limit: maxBytes, tenantLimit: maxBytes - maxBytes/4, tenants: make(map[string]*tenantBudget),
		publicationMin: (maxBytes + maxPublications - 1) / maxPublications, sendMin: (maxBytes + maxSends - 1) / maxSends}
}

// reservePublication waits until there is room for a publication with size bytes of data. The caller
// calls release once, when the Broker is done. The error is errNotStarted if ctx ends first.
func (b *pendingBudget) reservePublication(ctx context.Context, tenant string, size int) (release func(), err error) {
	return b.reserve(ctx, tenant, max(size, b.publicationMin))
}

// reserveSend is reservePublication for a direct message, which passes the same queue and also
// waits for a response.
func (b *pendingBudget) reserveSend(ctx context.Context, tenant string, size int) (release func(), err error) {
	return b.reserve(ctx, tenant, max(size, b.publicationMin, b.sendMin))
}

func (b *pendingBudget) reserve(ctx context.Context, tenant string, cost int) (release func(), err error) {
	r := &reservation{cost: min(cost, b.tenantLimit), granted: make(chan struct{})}
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.tenants[tenant]
	if t == nil {
		t = &tenantBudget{name: tenant}
		b.tenants[tenant] = t
	}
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
		return func() { b.release(t, r.cost) }, nil
	}
	if t.waiting.Remove(element); t.waiting.Len() == 0 {
		b.turns = slices.DeleteFunc(b.turns, func(other *tenantBudget) bool { return other == t })
	}
	b.forgetIfUnused(t)
	b.grantWaiting()
	return nil, errNotStarted
}

func (r *reservation) isGranted() bool {
	select {
	case <-r.granted:
		return true
	default:
		return false
	}
}

func (b *pendingBudget) release(t *tenantBudget, cost int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= cost
	t.used -= cost
	b.forgetIfUnused(t)
	b.grantWaiting()
}

// grantWaiting grants reservations while there is room. It skips a tenant that is at its own limit,
// but not a large message, which smaller ones would otherwise starve. The caller holds mu.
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

// forgetIfUnused keeps the map of tenants from growing. The caller holds mu.
func (b *pendingBudget) forgetIfUnused(t *tenantBudget) {
	if t.used == 0 && t.waiting.Len() == 0 {
		delete(b.tenants, t.name)
	}
}
