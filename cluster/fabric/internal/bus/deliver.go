package bus

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// deliveryMark distinguishes the reply subject of a delivery from that of a request.
const deliveryMark = "_"

// Deliver publishes o and calls done once, with status.ErrNoSubscriber if nothing was subscribed
// to its subject. Subscribers do not have to reply.
//
// NATS reports a missing subscriber only on a reply subject, and never reports success. So the
// message gets a reply subject, and is followed by an empty message to that subject. The server
// handles both in order: if the empty message arrives first, there was a subscriber.
func (r *Requests) Deliver(o Outgoing, now time.Time, done func(error)) {
	id, refused := r.begin(&call{method: "NATS", delivery: true, done: func(_ []byte, err error) { done(err) }}, now)
	if refused != nil {
		done(refused)
		return
	}
	o.Asker, o.Request, o.Reply, o.Echo = r, id, r.Inbox+deliveryMark+strconv.FormatUint(id, 36), true
	if failed := r.publisher.Push(o); failed != nil {
		r.fail(id, failed)
	}
}

// finishDelivery ends a delivery with the first message on its reply subject.
func (r *Requests) finishDelivery(id uint64, m *nats.Msg) {
	switch c := r.take(id); {
	case c == nil: // the echo after a report, or the reply of a subscriber
	case len(m.Data) == 0 && m.Header.Get(headerStatus) == statusNoResponder:
		c.done(nil, status.ErrNoSubscriber)
	default:
		c.done(nil, nil)
	}
}
