package fabric

import (
	"encoding/json"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
)

// arbiterQueue is the queue group that picks the arbiter of a direct message.
const arbiterQueue = "hawser"

// answerGone is the answer to a direct message whose target no node has.
const answerGone = `{"status":"gone"}`

// direct handles a message to a user or a session.
func (f *Fabric) direct(m *nats.Msg, k bus.Kind, tenant, name string) {
	arbiter := m.Sub.Queue != ""
	if m.Reply != "" && !bus.IsInbox(m.Reply) {
		if !arbiter {
			f.foreign.Add(1)
		}
		m.Reply = ""
	}
	if arbiter {
		if m.Reply != "" {
			f.verdicts.Note(m.Reply, time.Now(), true, false)
		}
		return
	}
	f.countIn(m)
	sessions := f.hand(k, tenant, name, m.Data)
	if m.Reply == "" {
		return
	}
	switch {
	case sessions > 0:
		f.respond(m.Reply, `{"status":"delivered","sessions":`+strconv.Itoa(sessions)+`}`)
	case f.server.IsAlone(m.Subject):
		f.verdicts.Gone.Add(1)
		f.respond(m.Reply, answerGone)
	default:
		return
	}
	f.verdicts.Note(m.Reply, time.Now(), false, true)
}

// refuseDirect answers that no user or session can have the name in the
// subject. Only the arbiter does.
func (f *Fabric) refuseDirect(m *nats.Msg) {
	if !bus.IsInbox(m.Reply) {
		return
	}
	if why := f.subjects.CheckDirect(m.Subject); why != nil {
		answer, _ := json.Marshal(map[string]string{"status": "invalid", "error": why.Error()}) // strings always encode
		f.respond(m.Reply, string(answer))
	}
}

// hand gives a direct message to the receiver and returns how many sessions
// took it.
func (f *Fabric) hand(k bus.Kind, tenant, name string, data []byte) int {
	if k == bus.KindUser {
		return f.receiver.DeliverUser(tenant, name, data)
	}
	if f.receiver.DeliverSession(tenant, name, data) {
		return 1
	}
	return 0
}

// respond answers a request. No answer goes out when the queue is full or NATS
// is down; the publisher counts that.
func (f *Fabric) respond(reply, answer string) {
	_ = f.publisher.Push(bus.Outgoing{Subject: reply, Data: []byte(answer)})
}
