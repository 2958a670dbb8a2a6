package live

import (
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
)

// arbiterQueue is the NATS queue group that selects the arbiter of a backend's direct message if it has no origin.
const arbiterQueue = "hawser"

// responseGone is the response to a direct message whose target is not connected to any
// node.
const responseGone = `{"status":"gone"}`

// ResponseDelivered returns the response to a direct message that has reached the given number of sessions.
func ResponseDelivered(sessions int) string {
	return `{"status":"delivered","sessions":` + strconv.Itoa(sessions) + `}`
}

// Direct is a message to either a user or a session.
type Direct struct {
	Tenant, User, Session string
	Data                  []byte
}

func directTo(k bus.Kind, tenant, name string, data []byte) Direct {
	if k == bus.KindUser {
		return Direct{Tenant: tenant, User: name, Data: data}
	}
	return Direct{Tenant: tenant, Session: name, Data: data}
}

// SendDirect sends a direct message as a request, and copies its data. The done callback is called once,
// with the number of sessions on the first node that has delivered the message, or with a *status.Error. It
// must not block.
func (d *Delivery) SendDirect(direct Direct, done func(sessions int, err error)) {
	o, err := d.buildDirect(direct)
	if err != nil {
		done(0, err)
		return
	}
	d.request(o, done)
}

func (d *Delivery) buildDirect(direct Direct) (bus.Outgoing, error) {
	subjects := &d.endpoint.Subjects
	o := bus.Outgoing{Subject: subjects.Session + direct.Tenant + "." + direct.Session, Data: direct.Data}
	err := bus.CheckSession(direct.Session)
	if direct.Session == "" {
		o.Subject, err = subjects.User+direct.Tenant+"."+names.EscapeUser(direct.User), names.CheckUser(direct.User)
	}
	if err = cmp.Or(err, names.CheckTenant(direct.Tenant)); err != nil {
		return o, status.BadName(err)
	}
	return o, nil
}

func (d *Delivery) request(o bus.Outgoing, done func(sessions int, err error)) {
	d.ask(o, func(r directResponse, err error) { done(r.sessions(), err) })
}

// A directResponse is a node's response to a direct message.
type directResponse struct {
	Status, Error, Node string
	Sessions            int
}

func (r directResponse) sessions() int {
	if r.Status != "delivered" {
		return 0
	}
	return max(r.Sessions, 1)
}

// ask sends a direct message as a request, and returns the ID of that request.
func (d *Delivery) ask(o bus.Outgoing, done func(directResponse, error)) (id uint64) {
	sentAt := time.Now()
	o.IsDelayed = func() bool {
		state := d.cfg.Peers.State()
		if !d.cfg.Server.IsClient() && !d.cfg.Failover.HasAlternative() {
			return state.AwaitsCatchUp
		}
		changesServer := d.Err() != nil || state.Since.After(sentAt)
		return changesServer || state.AwaitsCatchUp
	}
	return d.endpoint.Requests.SendTo(o.Subject, o, "the cluster", sentAt, func(answer []byte, err error) {
		var r directResponse
		switch {
		case err != nil:
			done(r, err)
		case json.Unmarshal(answer, &r) != nil || r.Status == "invalid":
			done(directResponse{}, &status.Error{
				Code:    status.CodeBadName,
				Message: "the message was rejected: " + r.Error,
			})
		default:
			done(r, nil)
		}
	})
}

// directLanes returns the lanes of the direct messages. They differ if there are several lanes.
func (d *Delivery) directLanes() (users, sessions *bus.Lane) {
	return d.endpoint.Lanes[0], d.endpoint.Lanes[len(d.endpoint.Lanes)-1]
}

// subscribeDirect subscribes to all messages for users or for sessions. With usesQueueGroup, a second
// subscription receives a copy of those for which NATS selects this node as the arbiter.
func (d *Delivery) subscribeDirect(n *bus.Lane, prefix string) error {
	_, err := n.Link.Connection.ChanSubscribe(prefix+">", n.In)
	if err == nil && d.usesQueueGroup() {
		_, err = n.Link.Connection.ChanQueueSubscribe(prefix+">", arbiterQueue, n.In)
	}
	return err
}

// usesQueueGroup reports whether the server gives backends' messages no origin. That is true of a
// standalone server too, which other nodes may use as their external server.
func (d *Delivery) usesQueueGroup() bool { return d.cfg.IsExternal || !d.cfg.IsNumbered }

// IsForArbiter reports whether m is the second copy of a direct message, which only its arbiter receives.
func IsForArbiter(m *nats.Msg) bool { return m.Sub != nil && m.Sub.Queue != "" }

// isArbiter reports whether this copy of a direct message obliges the node to respond even if it lacks the recipient.
func (d *Delivery) isArbiter(m *nats.Msg) bool {
	if d.stamps.IsNumbered(m.Reply) {
		origin, _ := d.stamps.OriginOf(m.Reply)
		return origin == d.origin && !IsForArbiter(m)
	}
	return IsForArbiter(m) || !d.usesQueueGroup() // without the queue group, only a sole node sees such a request
}

// PassOver handles a message for a session without delivering it, because this node has its addressed copy. The
// node may still be the message's arbiter.
func (d *Delivery) PassOver(m *nats.Msg) {
	if !bus.IsInbox(d.stamps.ReplyOf(m.Reply)) {
		return
	}
	if d.isArbiter(m) {
		d.verdicts.record(m.Reply, time.Now(), true, false)
	}
	d.decline(m)
}

// handleDirect handles a message for a user or a session.
func (d *Delivery) handleDirect(m *nats.Msg, direct Direct, delay time.Duration) {
	isArbiter, relay, reply := d.isArbiter(m), d.relayFor(m), d.stamps.ReplyOf(m.Reply)
	isRequest, sessions := d.endpoint.Subjects.CanReply(reply), 0
	if !IsForArbiter(m) {
		d.endpoint.CountIn(m)
		if reply != "" && !isRequest {
			d.endpoint.DropBadReply(m.Subject, reply, "the message gets no response")
		}
	}
	switch { // before the delivery, because the Receiver takes ownership of the data
	case !isArbiter || relay == nil:
	case isRequest:
		d.relayRequest(relay, m.Reply, direct)
	case m.Header.Get(headerInRegion) != "": // otherwise, the message is left to PassToRegions
		relay.Relay(direct, nil)
	}
	if !IsForArbiter(m) {
		sessions = d.deliverDirect(direct, delay)
	}
	switch {
	case !isRequest:
	case sessions > 0:
		d.endpoint.Respond(reply, d.responseTo(m, sessions))
		d.verdicts.record(m.Reply, time.Now(), false, true)
	case !isArbiter || relay != nil:
		d.decline(m)
	case d.cfg.Server.IsAlone(m.Subject):
		d.verdicts.gone.Add(1)
		d.endpoint.Respond(reply, responseGone)
	default:
		d.verdicts.record(m.Reply, time.Now(), true, false)
		d.decline(m)
	}
}

// deliverDirect passes a direct message to the Receiver, and returns the number of sessions that have received it.
func (d *Delivery) deliverDirect(direct Direct, delay time.Duration) int {
	if r, ok := d.cfg.Receiver.(LateReceiver); ok && delay > 0 {
		return r.DeliverDirectLate(direct, delay)
	}
	if direct.Session == "" {
		return d.cfg.Receiver.DeliverUser(direct.Tenant, direct.User, direct.Data)
	}
	if d.cfg.Receiver.DeliverSession(direct.Tenant, direct.Session, direct.Data) {
		return 1
	}
	return 0
}

// Reject handles a message whose subject is not valid. If it was meant for a user or a session, its arbiter
// responds with the reason.
func (d *Delivery) Reject(m *nats.Msg) {
	if !IsForArbiter(m) {
		d.endpoint.DropBadSubject(m.Subject, d.endpoint.Subjects.Explain(m.Subject))
	}
	if why := d.endpoint.Subjects.CheckDirect(m.Subject); why != nil && d.IsRequest(m) && d.isArbiter(m) {
		// Encoding strings cannot fail.
		response, _ := json.Marshal(map[string]string{"status": "invalid", "error": why.Error()})
		d.endpoint.Respond(m.Reply, string(response))
	}
}

// Expire responds "gone" to the direct messages whose time has come. It returns the next deadline, if there is one.
func (d *Delivery) Expire(now time.Time) (next time.Time, more bool) {
	return d.verdicts.expire(now, d.cfg.Peers.State().AwaitsCatchUp, d.respondGone)
}
