package bus

import (
	"errors"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// denied reports whether NATS refused a subscription since before for lack of a
// permission. A round trip does not show it: the server answers -ERR, and then the
// PONG. nats.go keeps only the last error, as a new value each time.
func (n *Lane) denied(before error) bool {
	last := n.Link.Connection.LastError()
	return last != before && errors.Is(last, nats.ErrPermissionViolation)
}

// isFull reports whether the server takes no more subscriptions on the connection,
// as max_subscriptions of an account or a user says. The error is the same value each
// time, so from the first one on it asks.
func (n *Lane) isFull() bool {
	return errors.Is(n.Link.Connection.LastError(), nats.ErrMaxSubscriptionsExceeded) && !n.hasRoom()
}

// hasRoom makes one more subscription and sends itself a message by it. It also
// returns true when the connection breaks: all is sent anew then.
func (n *Lane) hasRoom() bool {
	nc := n.Link.Connection
	got := make(chan *nats.Msg, 1)
	subject := nc.NewInbox()
	probe, err := nc.ChanSubscribe(subject, got)
	if err != nil {
		return true
	}
	defer func() { _ = probe.Unsubscribe() }()
	// What comes back is here before the answer to the flush.
	return nc.Publish(subject, nil) != nil || n.Link.Flush(n.ctx) != nil || len(got) > 0
}

// sendEach sends interests again, each with a round trip of its own, and refuses
// those that NATS does not take: the refusal of a batch does not say which. Only a
// node with wrong permissions or too low a limit pays for it.
func (n *Lane) sendEach(sent []*interest) (taken []*interest) {
	for _, it := range sent {
		_ = it.sub.Unsubscribe()
	}
	for i, it := range sent {
		before := n.Link.Connection.LastError()
		switch {
		case n.send(it) != nil || n.Link.Flush(n.ctx) != nil:
			n.refuse(it, status.ErrDown)
		case n.denied(before):
			n.refuse(it, status.ErrDenied)
		case n.isFull():
			for _, it := range sent[i:] {
				n.refuse(it, status.ErrLaneFull)
			}
			n.count.Refused.Add(uint64(len(sent) - i))
			return taken
		default:
			taken = append(taken, it)
		}
	}
	return taken
}
