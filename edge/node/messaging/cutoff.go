package messaging

import (
	"hawser/actors/ports"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// A node that is cut off serves its clients from memory, although it may have missed their removal. Their commands must
// then not reach the cluster: a write would wait in a socket and be stored when the link returns, and the response to
// a read may arrive ahead of the peer heartbeats that make the node hold its commands again.

// GuardClients returns the broker and the store for the actor system. They fail with error 503 while the node is cut off.
func (br *Broker) GuardClients(broker ports.Broker, states ports.States) (ports.Broker, ports.States) {
	isCutOff := br.fabric.Absence().IsCutOff
	if states != nil {
		states = clientStates{states, isCutOff}
	}
	return clientBroker{broker, isCutOff}, states
}

// clientBroker refuses the writes of a node that is cut off, and discards the results of its reads.
type clientBroker struct {
	ports.Broker
	isCutOff func() bool
}

// PublishChannel implements ports.Broker.
func (b clientBroker) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	if b.isCutOff() {
		done(nil, status.ErrOutOfTouch)
		return
	}
	b.Broker.PublishChannel(tenant, p, done)
}

// PublishApp implements ports.Broker.
func (b clientBroker) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	if b.isCutOff() {
		done(status.ErrOutOfTouch)
		return
	}
	b.Broker.PublishApp(tenant, p, session, done)
}

// Request implements ports.Broker.
func (b clientBroker) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if b.isCutOff() {
		done(nil, status.ErrOutOfTouch)
		return
	}
	b.Broker.Request(tenant, method, user, session, path, trace, data, done)
}

// Fetch implements ports.Broker.
func (b clientBroker) Fetch(
	tenant, channel string,
	since *clientv1.Position,
	done func(pubs []*clientv1.Publication, recovered bool, err error),
) {
	b.Broker.Fetch(tenant, channel, since, func(pubs []*clientv1.Publication, recovered bool, err error) {
		if len(pubs) > 0 && b.isCutOff() {
			pubs, recovered, err = nil, false, status.ErrOutOfTouch
		}
		done(pubs, recovered, err)
	})
}

// History implements ports.Broker.
func (b clientBroker) History(tenant string, q *clientv1.GetHistory, done func(*clientv1.History, error)) {
	b.Broker.History(tenant, q, func(h *clientv1.History, err error) {
		if err == nil && b.isCutOff() {
			h, err = nil, status.ErrOutOfTouch
		}
		done(h, err)
	})
}

// clientStates is like clientBroker for state channels.
type clientStates struct {
	ports.States
	isCutOff func() bool
}

// Watch implements ports.States.
func (s clientStates) Watch(tenant, channel string, ready func(error)) {
	s.States.Watch(tenant, channel, func(err error) {
		if err == nil && s.isCutOff() {
			s.Unwatch(tenant, channel)
			err = status.ErrOutOfTouch
		}
		ready(err)
	})
}

// Update implements ports.States.
func (s clientStates) Update(
	tenant string,
	u *clientv1.Update,
	session, user string,
	cancelOnly bool,
	done func(*clientv1.Position, error),
) {
	if s.isCutOff() {
		done(nil, status.ErrOutOfTouch)
		return
	}
	s.States.Update(tenant, u, session, user, cancelOnly, done)
}
