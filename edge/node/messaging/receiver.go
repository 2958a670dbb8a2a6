package messaging

import (
	"time"

	"hawser/actors"
	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/live"
	"hawser/cluster/optional/regions/homes"
	"hawser/edge/observe/otlp"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

// receiver passes messages from NATS and from other nodes to the actor system. It discards
// messages that arrive before the actor system is open, because no clients are connected at
// that point.
type receiver struct {
	telemetry *otlp.Telemetry // immutable
	homes     *homes.Service  // immutable once the fabric is open; may be nil
	absence   *absence.Watch  // immutable once the fabric is open, which precedes the actor system
	system    func() *actors.System
}

var _ live.LateReceiver = (*receiver)(nil)

// privateClaims returns the private claims of a session's user, which are sent to backends.
func (r *receiver) privateClaims(session string) []byte {
	if s := r.system(); s != nil {
		return s.PrivateClaims(session)
	}
	return nil
}

// awaitMessage returns the actor system when the node has applied the removals that it may have missed. It returns nil
// if the system is not open, or if the node has stopped without them.
func (r *receiver) awaitMessage() *actors.System {
	if s := r.system(); s != nil && r.absence.AwaitDelivery() {
		return s
	}
	return nil
}

// Deliver implements fabric.Receiver.
func (r *receiver) Deliver(tenant string, p *clientv1.Publication) { r.DeliverLate(tenant, p, 0) }

// DeliverLate implements live.LateReceiver.
func (r *receiver) DeliverLate(tenant string, p *clientv1.Publication, delay time.Duration) {
	r.homes.Deliver(tenant, p) // first, because the actors take ownership of p
	if s := r.awaitMessage(); s != nil {
		r.telemetry.Deliver(tenant, p.Channel, trace.Join(p.Traceparent, p.Tracestate), func(next string) {
			p.Traceparent, p.Tracestate = trace.Split(trace.Sampled(next))
			s.DeliverLate(tenant, p, delay)
		})
	}
}

// Lost implements fabric.Receiver.
func (r *receiver) Lost(tenant, channel string, p *clientv1.Position) {
	r.homes.Lost(tenant, channel, p)
	if s := r.awaitMessage(); s != nil {
		s.Lost(tenant, channel, p)
	}
}

// Purged implements fabric.Receiver.
func (r *receiver) Purged(tenant, channel string, seq uint64, final bool) {
	r.homes.Purged(tenant, channel, seq, final)
	if s := r.awaitMessage(); s != nil {
		s.Purged(tenant, channel, seq, final)
	}
}

// DeliverUser implements fabric.Receiver.
func (r *receiver) DeliverUser(tenant, user string, data []byte) (sessions int) {
	if s := r.awaitMessage(); s != nil {
		return s.DeliverUser(tenant, user, data)
	}
	return 0
}

// DeliverSession implements fabric.Receiver.
func (r *receiver) DeliverSession(tenant, session string, data []byte) bool {
	s := r.awaitMessage()
	return s != nil && s.DeliverSession(tenant, session, data)
}

// DeliverDirectLate implements live.LateReceiver.
func (r *receiver) DeliverDirectLate(d live.Direct, delay time.Duration) (sessions int) {
	switch s := r.awaitMessage(); {
	case s == nil:
	case d.Session == "":
		return s.DeliverUserLate(d.Tenant, d.User, d.Data, delay)
	case s.DeliverSessionLate(d.Tenant, d.Session, d.Data, delay):
		return 1
	}
	return 0
}

// StateChanged passes a change of a state channel to the other regions and to the actor system.
func (r *receiver) StateChanged(tenant string, change *clientv1.State) {
	r.homes.StateChanged(tenant, change)
	if s := r.awaitMessage(); s != nil {
		s.StateChanged(tenant, change)
	}
}

// PresenceChanged implements presence.Sink.
func (r *receiver) PresenceChanged(tenant, channel string, joined, left, updated []*clientv1.Member) {
	if s := r.awaitMessage(); s != nil {
		s.PresenceChanged(tenant, channel, joined, left, updated)
	}
}

// UsersChanged implements presence.Sink.
func (r *receiver) UsersChanged(tenant, channel string, joined, left []*clientv1.Member) {
	if s := r.awaitMessage(); s != nil {
		s.UsersChanged(tenant, channel, joined, left)
	}
}

// Evict implements presence.Sink.
func (r *receiver) Evict(tenant, session string) {
	if s := r.system(); s != nil {
		s.Evict(tenant, session)
	}
}
