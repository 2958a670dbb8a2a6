package tenancy

import (
	"hawser/actors/ports"
	"hawser/cluster/tenants/usage"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/route"
	clientv1 "hawser/proto/client/v1"
)

// SharedBroker limits each tenant's clients to a share of the broker's queues. A rate limit does
// not suffice, because a queue also fills up if a tenant's service stops responding.
type SharedBroker struct {
	ports.Broker
	meter               *usage.Meter
	requests            *route.Limiter // divides nats.max_requests among all tenants and their users
	publications, reads *usage.Pool    // apply only to registered tenants
	minPublicationBytes int            // the least that a publication costs, so that its pool also limits the count
}

// ShareBroker returns the broker for the actor system.
func (mt *Meter) ShareBroker(b ports.Broker) *SharedBroker {
	cfg, m := mt.env.Config(), mt.env.Metrics
	bytes := int(cfg.NATS.PublishQueueBytes)
	count := min(cfg.NATS.PublishQueue, cfg.NATS.MaxRequests) // a publication to the backend also occupies the table of requests
	meter, requests := mt.usage, route.NewLimiter(cfg.NATS.MaxRequests, m.RouteRejected)
	requests.RefuseTenant = func(tenant string, calls int) error {
		if !meter.IsRegistered(tenant) {
			return nil
		}
		return meter.RefusePending(tenant, calls)
	}
	return &SharedBroker{
		Broker:              b,
		meter:               meter,
		requests:            requests,
		publications:        meter.NewPool(bytes),
		reads:               mt.historyReads,
		minPublicationBytes: max(bytes/count, 1),
	}
}

// withShare calls start if the tenant has room in the pool, and otherwise passes the error to done.
func withShare[T any](pool *usage.Pool, tenant string, cost int, done func(T, error), start func(done func(T, error))) {
	if err := pool.Acquire(tenant, cost); err != nil {
		var none T
		done(none, err)
		return
	}
	start(func(result T, err error) {
		pool.Release(tenant, cost)
		done(result, err)
	})
}

// PublishChannel implements ports.Broker.
func (b *SharedBroker) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	if !b.meter.IsRegistered(tenant) {
		b.Broker.PublishChannel(tenant, p, done)
		return
	}
	withShare(b.publications, tenant, max(len(p.Data), b.minPublicationBytes), done, func(done func(*clientv1.Position, error)) {
		b.Broker.PublishChannel(tenant, p, done)
	})
}

// PublishApp implements ports.Broker.
func (b *SharedBroker) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	if !b.meter.IsRegistered(tenant) {
		b.Broker.PublishApp(tenant, p, session, done)
		return
	}
	withShare(b.publications, tenant, max(len(p.Data), b.minPublicationBytes), func(_ struct{}, err error) { done(err) }, func(done func(struct{}, error)) {
		b.Broker.PublishApp(tenant, p, session, func(err error) { done(struct{}{}, err) })
	})
}

// Request implements ports.Broker.
func (b *SharedBroker) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if done, ok := b.AcquireRequest(route.Caller{Tenant: tenant, User: user, Session: session}, done); ok {
		b.Broker.Request(tenant, method, user, session, path, trace, data, done)
	}
}

// AcquireRequest reserves capacity for one NATS request. It returns a function that releases the
// capacity and then calls done. If no capacity is available, it passes an error to done and
// returns false.
func (b *SharedBroker) AcquireRequest(c route.Caller, done func([]byte, error)) (finish func([]byte, error), ok bool) {
	if err := b.requests.Acquire(c); err != nil {
		done(nil, err)
		return nil, false
	}
	return func(data []byte, err error) {
		b.requests.Release(c)
		done(data, err)
	}, true
}

// History implements ports.Broker.
func (b *SharedBroker) History(tenant string, q *clientv1.GetHistory, done func(*clientv1.History, error)) {
	if !b.meter.IsRegistered(tenant) {
		b.Broker.History(tenant, q, done)
		return
	}
	withShare(b.reads, tenant, 1, done, func(done func(*clientv1.History, error)) { b.Broker.History(tenant, q, done) })
}

// Fetch implements ports.Broker.
func (b *SharedBroker) Fetch(tenant, channel string, since *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	if !b.meter.IsRegistered(tenant) {
		b.Broker.Fetch(tenant, channel, since, done)
		return
	}
	if err := b.reads.Acquire(tenant, 1); err != nil {
		done(nil, false, err)
		return
	}
	b.Broker.Fetch(tenant, channel, since, func(pubs []*clientv1.Publication, recovered bool, err error) {
		b.reads.Release(tenant, 1)
		done(pubs, recovered, err)
	})
}

// sharedAppBroker applies a tenant's share of the history reads to the application API, which
// divides the other queues itself.
type sharedAppBroker struct {
	appapi.Broker
	meter *usage.Meter
	reads *usage.Pool
}

// History implements appapi.Broker.
func (b sharedAppBroker) History(tenant string, q *clientv1.GetHistory, done func(*clientv1.History, error)) {
	if !b.meter.IsRegistered(tenant) {
		b.Broker.History(tenant, q, done)
		return
	}
	withShare(b.reads, tenant, 1, done, func(done func(*clientv1.History, error)) { b.Broker.History(tenant, q, done) })
}

// ShareAppBroker returns the broker for the application API.
func (mt *Meter) ShareAppBroker(b appapi.Broker) appapi.Broker {
	return sharedAppBroker{b, mt.usage, mt.historyReads}
}
