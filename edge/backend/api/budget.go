package api

import (
	"context"
	"sync"

	"hawser/proto/support/fair"
)

// byteBudget is a number of bytes for which calls wait.
//
// A single tenant can use at most three quarters of the budget, and waiting tenants are
// served in round-robin order. A call waits for at most one reservation at a time, so the
// wait queues cannot grow beyond the number of call slots.
type byteBudget struct {
	tenantLimit int // immutable

	// Guarded by mu.
	mu      sync.Mutex
	granted fair.Counter[string] // by tenant
	waiting fair.Queue[string, *reservation]
}

// reservation is a request for some of the bytes in a byteBudget.
type reservation struct {
	cost    int
	granted chan struct{} // closed, with byteBudget.mu held, when the reservation is granted
}

// Cost implements fair.Item.
func (r *reservation) Cost() int { return r.cost }

func newByteBudget(capacity int) *byteBudget {
	return &byteBudget{tenantLimit: capacity - capacity/4, granted: fair.Counter[string]{Capacity: capacity}}
}

// acquire waits until it can charge the cost to the tenant. It returns false if ctx is done first.
// The cost must not exceed tenantLimit.
func (b *byteBudget) acquire(ctx context.Context, tenant string, cost int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting.Len() == 0 && b.granted.Admits(tenant, cost, fair.Fixed(b.tenantLimit)) {
		b.granted.Add(cost, tenant)
		return true
	}
	r := &reservation{cost: cost, granted: make(chan struct{})}
	b.waiting.Push(tenant, r)
	b.grantWaiting()
	if !r.isGranted() {
		b.mu.Unlock()
		select {
		case <-r.granted:
		case <-ctx.Done():
		case <-expiryOf(ctx):
		}
		b.mu.Lock()
	}
	if r.isGranted() {
		return true
	}
	b.waiting.Delete(tenant, func(other *reservation) bool { return other == r })
	b.grantWaiting()
	return false
}

// overdraw charges a cost without waiting, ahead of the waiting reservations. It may exceed the limits by a
// quarter, because reservations fill them whenever calls are waiting. It returns false if that is not enough.
func (b *byteBudget) overdraw(tenant string, cost int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.granted.Held(tenant)+cost > b.tenantLimit+b.tenantLimit/4 || cost > b.granted.Free()+b.granted.Capacity/4 {
		return false
	}
	b.granted.Add(cost, tenant)
	return true
}

func (r *reservation) isGranted() bool {
	select {
	case <-r.granted:
		return true
	default:
		return false
	}
}

// release returns all or part of an acquired cost.
func (b *byteBudget) release(tenant string, cost int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.granted.Add(-cost, tenant)
	b.grantWaiting()
}

func (b *byteBudget) used() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.granted.Used()
}

// grantWaiting grants waiting reservations as long as there is room. It does not skip a reservation
// that is too large for the remaining budget, because smaller ones could then delay it
// indefinitely. The caller must hold mu.
func (b *byteBudget) grantWaiting() {
	for tenant, r := b.nextWaiting(); r != nil && r.cost <= b.granted.Free(); tenant, r = b.nextWaiting() {
		b.granted.Add(r.cost, tenant)
		close(b.waiting.Take(tenant, 0).granted)
	}
}

// nextWaiting returns the oldest reservation of the next tenant that is within its own limit, or
// nil. The caller must hold mu.
func (b *byteBudget) nextWaiting() (string, *reservation) {
	for tenant, waiting := range b.waiting.All {
		if b.granted.Held(tenant)+waiting[0].cost <= b.tenantLimit {
			return tenant, waiting[0]
		}
	}
	return "", nil
}
