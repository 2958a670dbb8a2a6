package fabric

import (
	"encoding/json"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
)

// arbiterQueue is the NATS queue group that selects one node as the arbiter of a direct
// message. The arbiter responds "gone" if the recipient is not connected.
const arbiterQueue = "hawser"

// responseGone is the response to a direct message whose target is not connected to any
// node.
const responseGone = `{"status":"gone"}`

func responseDelivered(sessions int) string {
	return `{"status":"delivered","sessions":` + strconv.Itoa(sessions) + `}`
}

// isForArbiter reports whether m is the second copy of a direct message, which only its arbiter receives.
func isForArbiter(m *nats.Msg) bool { return m.Sub != nil && m.Sub.Queue != "" }

// handleDirect handles a message addressed to a user or a session.
func (f *Fabric) handleDirect(m *nats.Msg, k bus.Kind, tenant, name string, delay time.Duration) {
	arbiter := isForArbiter(m)
	m.Reply = f.stamps.ReplyOf(m.Reply)
	if m.Reply != "" && !bus.IsInbox(m.Reply) {
		if !arbiter {
			f.foreign.Add(1)
		}
		m.Reply = ""
	}
	if arbiter {
		switch r := f.relayFor(m); {
		case m.Reply == "":
		case r != nil:
			f.relayRequest(r, m.Reply, directTo(k, tenant, name, m.Data))
		default:
			f.directs.Record(m.Reply, time.Now(), true, false)
		}
		return
	}
	f.countIn(m)
	sessions := f.deliverDirect(directTo(k, tenant, name, m.Data), delay)
	if m.Reply == "" {
		return
	}
	switch {
	case sessions > 0:
		f.respond(m.Reply, responseDelivered(sessions))
	case f.relayFor(m) == nil && serverOf(f).IsAlone(m.Subject):
		f.directs.Gone.Add(1)
		f.respond(m.Reply, responseGone)
	default:
		return
	}
	f.directs.Record(m.Reply, time.Now(), false, true)
}

// rejectDirect responds with an error if the subject contains an invalid user or session
// ID. It is called only on the node that was selected as the message's arbiter.
func (f *Fabric) rejectDirect(m *nats.Msg) {
	if !bus.IsInbox(m.Reply) {
		return
	}
	if why := f.subjects.CheckDirect(m.Subject); why != nil {
		answer, _ := json.Marshal(map[string]string{"status": "invalid", "error": why.Error()}) // encoding strings cannot fail
		f.respond(m.Reply, string(answer))
	}
}

// respond sends a response to a request. If the queue is full or NATS is down, the response
// is dropped and counted in Stats.PublishesRefused.
func (f *Fabric) respond(reply, answer string) {
	_ = f.publisher.Push(bus.Outgoing{Subject: reply, Data: []byte(answer)})
}
