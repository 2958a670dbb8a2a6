package api

import (
	"context"
	"sync"

	"hawser/proto/support/fair"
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
	tenantLimit             int
	publicationMin, sendMin int
	admit                   func(tenant string) error // Deps.AdmitMessage; set before the first reservation

	// Guarded by mu.
	mu      sync.Mutex
	granted fair.Counter[string] // by tenant
	waiting fair.Queue[string, *reservation]
}

// reservation is a request for some of the bytes in a pendingBudget.
type reservation struct {
	cost    int
	granted chan struct{} // closed, with pendingBudget.mu held, when the reservation is granted
}

// Cost implements fair.Item.
func (r *reservation) Cost() int { return r.cost }

func newPendingBudget(maxBytes, maxPublications, maxSends int) *pendingBudget {
	return &pendingBudget{
		tenantLimit:    maxBytes - maxBytes/4,
		publicationMin: (maxBytes + maxPublications - 1) / maxPublications,
		sendMin:        (maxBytes + maxSends - 1) / maxSends,
		granted:        fair.Counter[string]{Capacity: maxBytes},
	}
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
	if b.waiting.Len() == 0 && b.granted.Admits(tenant, cost, fair.Fixed(b.tenantLimit)) {
		b.granted.Add(cost, tenant)
		return b.releaseFunc(tenant, cost), nil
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
		return b.releaseFunc(tenant, cost), nil
	}
	b.waiting.Delete(tenant, func(other *reservation) bool { return other == r })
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

func (b *pendingBudget) releaseFunc(tenant string, cost int) func() {
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.granted.Add(-cost, tenant)
		b.grantWaiting()
	}
}

// grantWaiting grants waiting reservations as long as there is room. It does not skip a message
// that is too large for the remaining budget, because smaller messages could then delay that
// message indefinitely. The caller must hold mu.
func (b *pendingBudget) grantWaiting() {
	for tenant, r := b.nextWaiting(); r != nil && r.cost <= b.granted.Free(); tenant, r = b.nextWaiting() {
		b.granted.Add(r.cost, tenant)
		close(b.waiting.Take(tenant, 0).granted)
	}
}

// nextWaiting returns the oldest reservation of the next tenant that is within its own limit, or
// nil. The caller must hold mu.
func (b *pendingBudget) nextWaiting() (string, *reservation) {
	for tenant, waiting := range b.waiting.All {
		if b.granted.Held(tenant)+waiting[0].cost <= b.tenantLimit {
			return tenant, waiting[0]
		}
	}
	return "", nil
}
