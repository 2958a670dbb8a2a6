package usage

import (
	"sync"

	"hawser/cluster/tenants"
	"hawser/proto/support/fair"
)

// poolShare is a registered tenant's share of a Pool.
var poolShare = fair.Share{Num: 1, Den: 2}

// Pool divides a node's queue among the registered tenants. It is safe for concurrent use.
type Pool struct {
	meter *Meter // immutable

	mu             sync.Mutex
	cost, requests fair.Counter[string] // guarded by mu
}

// NewPool returns a Pool of the given capacity.
func (m *Meter) NewPool(capacity int) *Pool {
	return &Pool{meter: m, cost: fair.Counter[string]{Capacity: capacity}}
}

// Acquire reserves capacity for one request, or returns a LimitError if the tenant has used up its
// share. The caller must pass the same arguments to Release.
func (p *Pool) Acquire(tenant string, cost int) error {
	p.mu.Lock()
	if !poolShare.Admits(p.cost.Held(tenant), p.cost.Free(), 1) { // the last request may exceed the share
		requests := p.requests.Held(tenant)
		p.mu.Unlock()
		return p.meter.RefusePending(tenant, requests)
	}
	p.cost.Add(cost, tenant)
	p.requests.Add(1, tenant)
	p.mu.Unlock()
	return nil
}

// Release undoes Acquire.
func (p *Pool) Release(tenant string, cost int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cost.Add(-cost, tenant)
	p.requests.Add(-1, tenant)
}

// RefusePending counts a refusal because a tenant has used up its share of a queue with the given
// number of requests, and returns the LimitError.
func (m *Meter) RefusePending(tenant string, requests int) error {
	m.CountRefusal(tenant, tenants.LimitPending)
	return LimitError{tenants.LimitPending, int64(requests)}
}
