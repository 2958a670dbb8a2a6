package fabric

import (
	"time"

	clientv1 "hawser/proto/client/v1"
)

// A LateReceiver is a Receiver that handles messages differently if a fault has delayed them. Its methods replace
// those of the Receiver for a message that was sent at least the given time ago. A client that has connected since
// then may have received it on another node.
type LateReceiver interface {
	// DeliverLate is called only for publications without history.
	DeliverLate(tenant string, p *clientv1.Publication, delay time.Duration)
	// DeliverDirectLate returns the number of sessions that have received the message.
	DeliverDirectLate(d Direct, delay time.Duration) (sessions int)
}

// delayOf returns a lower bound for the time since the message with the given reply subject was sent. It
// returns 0 unless the message has a stamp and its sender was silent recently.
func (w *peerWatch) delayOf(reply string) time.Duration {
	if w == nil {
		return 0
	}
	starts := w.state.Load().Delayed
	if starts == nil {
		return 0
	}
	process, uptime := w.f.stamps.OriginOf(reply)
	start, isDelayed := starts[process]
	if !isDelayed || process == "" {
		return 0
	}
	return max(time.Since(start)-time.Duration(uptime)*time.Microsecond, 0)
}

// deliverUnstored passes a publication without history to the Receiver.
func (f *Fabric) deliverUnstored(tenant string, p *clientv1.Publication, delay time.Duration) {
	p.TimeMs = uint64(time.Now().UnixMilli())
	if r, ok := f.receiver.(LateReceiver); ok && delay > 0 {
		r.DeliverLate(tenant, p, delay)
		return
	}
	f.receiver.Deliver(tenant, p)
}

// deliverDirect passes a direct message to the Receiver, and returns the number of sessions that have received it.
func (f *Fabric) deliverDirect(d Direct, delay time.Duration) int {
	if r, ok := f.receiver.(LateReceiver); ok && delay > 0 {
		return r.DeliverDirectLate(d, delay)
	}
	if d.Session == "" {
		return f.receiver.DeliverUser(d.Tenant, d.User, d.Data)
	}
	if f.receiver.DeliverSession(d.Tenant, d.Session, d.Data) {
		return 1
	}
	return 0
}
