package bus

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// deliveryMark distinguishes the reply subjects used by Deliver from those of ordinary
// requests.
const deliveryMark = "_"

// Deliver publishes o and calls done once. The error is status.ErrNoSubscriber if the
// subject had no subscribers. Subscribers do not have to reply.
//
// NATS reports a missing subscriber only if the message includes a reply subject, and it
// never reports success. Deliver therefore adds a reply subject to the message and then
// sends an empty message to that subject. The server processes the two messages in order.
// If the empty message arrives without a preceding error, there was a subscriber.
func (r *Requests) Deliver(o Outgoing, now time.Time, done func(error)) {
	id, refused := r.register(&call{method: "NATS", delivery: true, done: func(_ []byte, err error) { done(err) }}, now)
	if refused != nil {
		done(refused)
		return
	}
	o.Requests, o.Request, o.Reply, o.Echo = r, id, r.Inbox+deliveryMark+strconv.FormatUint(id, 36), true
	if failed := r.publisher.Push(o); failed != nil {
		r.fail(id, failed)
	}
}

// finishDelivery completes a Deliver call when the first message arrives on its reply
// subject.
func (r *Requests) finishDelivery(id uint64, m *nats.Msg) {
	switch c := r.removeByID(id); {
	case c == nil: // an earlier message has already completed the call
	case len(m.Data) == 0 && m.Header.Get(headerStatus) == statusNoResponder:
		c.done(nil, status.ErrNoSubscriber)
	default:
		c.done(nil, nil)
	}
}
