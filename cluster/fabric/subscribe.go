package fabric

import (
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/refusals"
)

// This file contains the receiving side: the subscriptions, and the loop that passes each message to its part.

// Subscribe subscribes to the live messages of a channel. The ready callback is called
// once, possibly before Subscribe returns, and must not block. Messages may arrive before
// the callback is called. Any error passed to the callback is a *status.Error. After an
// error, the caller must not call Unsubscribe.
//
// A pending subscription survives a short NATS outage and completes when NATS recovers. It
// fails with code 503 if NATS is down or unresponsive for more than 5s.
//
// For a channel without history, p is nil, and success indicates that the NATS servers of
// all linked nodes have registered the subscription. Every publication that a node confirms
// afterward is delivered, unless live.Delivery.AtRisk reports otherwise.
//
// For a channel with history, p is the starting position and must not be modified. Every
// publication after p is delivered to the Receiver once and in order, unless Receiver.Lost
// reports a gap. The Receiver should ignore any publications up to p.Seq that are also
// delivered.
func (f *Fabric) Subscribe(tenant, channel string, ready func(p *clientv1.Position, err error)) {
	subject, bad := f.endpoint.Subjects.FireSubject(tenant, channel)
	if bad != nil {
		ready(nil, bad)
		return
	}
	if s := f.findStream(tenant, channel); s != nil {
		if s.Class().PubOnly {
			f.entry.WatchForMistakes(subject)
		}
		f.ordered.Subscribe(s, tenant, channel, ready)
		return
	}
	f.endpoint.Lanes.Of(subject).Subscribe(subject, nil, func(err error) { ready(nil, err) })
}

// Unsubscribe cancels one successful call to Subscribe.
func (f *Fabric) Unsubscribe(tenant, channel string) {
	subject, bad := f.endpoint.Subjects.FireSubject(tenant, channel)
	if bad != nil {
		return
	}
	if f.history.Find(channel) != nil {
		subject = f.endpoint.Subjects.Live + tenant + "." + names.Subject(channel)
	}
	f.endpoint.Lanes.Of(subject).Unsubscribe(subject)
}

// notFromStream describes a backend's message on hw.live.
var notFromStream = refusals.Refusal{
	Reason:  "wrong_subject",
	Problem: "only the channel's stream may publish on this subject",
	Advice:  "write pub instead of live in the subject",
}

// dispatchLoop handles the messages of one lane. It returns when it receives a nil message.
func (f *Fabric) dispatchLoop(index int) {
	n := f.endpoint.Lanes[index]
	for m := range n.In {
		f.live.CheckQueue(index)
		n.RunPosts()
		switch m {
		case nil:
			n.EndPosts()
			return
		case bus.FlushMessage:
			f.endpoint.CountFlush()
		case bus.WakeMessage:
		default:
			isNext, age := f.live.Admit(index, m)
			f.noticeSender(m)
			if isNext {
				f.dispatch(n, m, age)
			}
		}
	}
}

// dispatch handles a message that was sent at least the given time ago.
func (f *Fabric) dispatch(n *bus.Lane, m *nats.Msg, age time.Duration) {
	e := f.endpoint
	if n.History != nil && strings.HasPrefix(m.Subject, e.Subjects.Live) {
		taken, foreign := n.History.Receive(m)
		if taken {
			e.CountIn(m)
		}
		if foreign {
			e.Foreign.Add(1)
			if m.Header.Get(streams.HeaderStream) == "" {
				e.LogDrop(m.Subject, notFromStream)
			}
		}
		return
	}
	switch kind, tenant, name := e.Subjects.Parse(m.Subject); kind {
	case bus.KindFire, bus.KindUser, bus.KindSession:
		switch {
		case f.repeats.IsRepeat(m, kind) || f.replay.Intercept(m, kind, tenant, name):
		case kind == bus.KindSession && f.live.HasAddressedCopy(m):
			f.live.PassOver(m)
		default:
			f.live.Deliver(m, kind, tenant, name, age)
		}
	case bus.KindAddressed: // a replay keeps the order only of the messages that its stand-in receives
		f.live.DeliverAddressed(m, tenant, name, age, !f.replay.IsActive())
	case bus.KindListeners:
		f.live.ReportListeners(m, tenant)
	case bus.KindCanary:
		f.receiveCanary(n, m)
	default:
		f.live.Reject(m)
	}
}

// checkChannels compares every channel with history or state against its stream.
func (f *Fabric) checkChannels() {
	f.states.Recheck()
	if f.ordered != nil {
		f.ordered.CheckAll()
	}
}

// AwaitDeliveries waits until the Receiver has been given the publications that the cluster had confirmed
// before the call.
func (f *Fabric) AwaitDeliveries(ctx context.Context) error {
	if err := f.endpoint.Control.Flush(ctx); err != nil { // for those that this node has confirmed
		return err
	}
	return f.endpoint.FlushLanes(ctx)
}
