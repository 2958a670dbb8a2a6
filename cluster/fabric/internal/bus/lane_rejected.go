package bus

import (
	"errors"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// wasDenied reports whether NATS has reported a new permission violation. The argument is
// the last error that the connection reported before the operation. A round trip does not
// reveal a violation, because the server sends -ERR and then a normal PONG. nats.go retains
// only the most recent error, but creates a new error value for each violation.
func (n *Lane) wasDenied(before error) bool {
	last := n.Link.Connection.LastError()
	return last != before && errors.Is(last, nats.ErrPermissionViolation)
}

// isAtSubscriptionLimit reports whether the connection has reached the max_subscriptions
// limit of its account or user. nats.go returns the same error value every time the limit
// is hit, so later occurrences can be detected only with a test subscription.
func (n *Lane) isAtSubscriptionLimit() bool {
	return errors.Is(n.Link.Connection.LastError(), nats.ErrMaxSubscriptionsExceeded) && !n.probeSubscription()
}

// probeSubscription reports whether the server accepts another subscription. To find out,
// it creates a temporary subscription and sends a message to it. If the connection breaks,
// the result is true, because all subscriptions are sent again after a reconnect.
func (n *Lane) probeSubscription() bool {
	nc := n.Link.Connection
	got := make(chan *nats.Msg, 1)
	subject := nc.NewInbox()
	probe, err := nc.ChanSubscribe(subject, got)
	if err != nil {
		return true
	}
	defer func() { _ = probe.Unsubscribe() }()
	// If the subscription exists, the message arrives before the flush completes.
	return nc.Publish(subject, nil) != nil || n.Link.Flush(n.ctx) != nil || len(got) > 0
}

// sendEach resends the subscriptions with one round trip each and rejects any that NATS
// does not accept. Separate round trips are necessary because the error for a batch does
// not identify the failed subscription. sendEach runs only if permissions are wrong or the
// subscription limit is too low.
func (n *Lane) sendEach(sent []*interest) (taken []*interest) {
	for _, it := range sent {
		_ = it.sub.Unsubscribe()
	}
	for i, it := range sent {
		before := n.Link.Connection.LastError()
		switch {
		case n.subscribeInterest(it) != nil || n.Link.Flush(n.ctx) != nil:
			n.rejectInterest(it, status.ErrDown)
		case n.wasDenied(before):
			n.rejectInterest(it, status.ErrDenied)
		case n.isAtSubscriptionLimit():
			for _, it := range sent[i:] {
				n.rejectInterest(it, status.ErrLaneFull)
			}
			n.count.Refused.Add(uint64(len(sent) - i))
			return taken
		default:
			taken = append(taken, it)
		}
	}
	return taken
}
