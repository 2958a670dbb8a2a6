package live

import (
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// A node that lacks the recipient of a numbered request declines it, by telling the request's origin. A node declines
// only after it has tried to deliver the message, so the result is right even while a session moves. If a node is
// silent, or is of release 0.7.0, the origin waits for GoneDelay.
// Asking the nodes for the user's sessions instead would take a second round.

// subscribeDeclines subscribes to the declines for this origin. They do not share a queue with responses, because each
// request causes one from nearly every node.
func (d *Delivery) subscribeDeclines() error {
	subject := d.endpoint.Subjects.DeclinesTo(d.origin)
	subscription, err := d.endpoint.Control.Connection.Subscribe(subject, func(m *nats.Msg) {
		if process, request, ok := strings.Cut(string(m.Data), " "); ok {
			d.recordDecline(request, process)
		}
	})
	if err != nil {
		return err
	}
	return subscription.SetPendingLimits(maxDeclines, maxDeclineBytes)
}

// The limits of the queue of declines. A dropped decline only delays a response until GoneDelay has passed.
const maxDeclines, maxDeclineBytes = 1 << 16, 16 << 20

// decline reports that this node has not delivered the request m. If the node is the arbiter, it must already
// have the request's verdict.
func (d *Delivery) decline(m *nats.Msg) {
	switch origin, _ := d.stamps.OriginOf(m.Reply); {
	case origin == "" || IsForArbiter(m):
	case origin == d.origin:
		d.recordDecline(m.Reply, d.endpoint.Process)
	default:
		d.endpoint.Respond(d.endpoint.Subjects.DeclinesTo(origin), d.endpoint.Process+" "+m.Reply)
	}
}

// recordDecline concludes a request's verdict if no other node can still deliver the message.
func (d *Delivery) recordDecline(request, process string) {
	state := d.cfg.Peers.State()
	if state.Err != nil || state.AwaitsCatchUp { // State.Running may lack a node that has the recipient
		return
	}
	if v := d.verdicts.decline(request, process, time.Now(), d.endpoint.Process, state.Running); v != nil {
		d.verdicts.conclude(v, d.respondGone)
	}
}

// respondGone responds to the request that has the given stamped reply subject.
func (d *Delivery) respondGone(request string) {
	d.endpoint.Respond(d.stamps.ReplyOf(request), responseGone)
}
