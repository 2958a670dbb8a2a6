package fabric

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
	"hawser/proto/support/refusals"
)

// maxServed is the maximum number of backend requests that can wait for one Serve handler.
// Further requests are dropped and time out. The drop is logged as a slow consumer error.
const maxServed = 1024

// servingQueue is the NATS queue group that spreads the requests of backends over the nodes.
const servingQueue = "hawser"

// noReplySubject describes a call that was published instead of requested. Such a call must not be executed. A
// response has no reply subject either, and a backend can make NATS send one to the subject of any tenant.
var noReplySubject = refusals.Refusal{
	Reason:  "no_reply_subject",
	Problem: "the call was not executed, because it has no reply subject",
	Advice:  "send it as a NATS request instead of publishing it, and check the response",
}

// Serve handles backend requests on <prefix>.<what>.<tenant>.<channel>. Each request goes
// to only one of the nodes that serve the subject. Requests without a valid reply subject,
// tenant or channel are dropped, logged and counted in Stats.ForeignMessages.
//
// fn is called on a dedicated goroutine in order of arrival, and must not block. reply may
// be called once, at any time and from any goroutine. It copies its argument and never
// blocks.
//
// stop unsubscribes and waits for the goroutine. Call it once, before Close. Errors are of
// type *status.Error, with code 400 for an invalid name and code 503 after Close.
func (f *Fabric) Serve(
	what string,
	fn func(tenant, channel string, data []byte, reply func(data []byte)),
) (stop func(), err error) {
	return f.ServeTraced(what, func(tenant, channel, _ string, data []byte, reply func([]byte)) {
		fn(tenant, channel, data, reply)
	})
}

// ServeTraced is like Serve, but also passes the encoded trace context of each request to
// fn.
func (f *Fabric) ServeTraced(
	what string,
	fn func(tenant, channel, carrier string, data []byte, reply func(data []byte)),
) (stop func(), err error) {
	if !names.IsToken(what) {
		return nil, status.BadName(
			errors.New("service " + names.Clip(what) + ": name must contain only letters, digits, _ and -"),
		)
	}
	if f.ctx.Err() != nil {
		return nil, status.ErrStopping
	}
	in, done := make(chan *nats.Msg, maxServed), make(chan struct{})
	prefix := f.cfg.Prefix + "." + what + "."
	sub, err := f.endpoint.Control.Connection.ChanQueueSubscribe(prefix+">", servingQueue, in)
	if err != nil {
		return nil, status.Unavailable("cannot serve " + prefix + ": " + err.Error())
	}
	go func() { // the stop function waits for this goroutine
		defer close(done)
		f.serveLoop(prefix, in, fn)
	}()
	return func() {
		_ = sub.Unsubscribe() // fails only if the NATS connection is closed
		in <- nil
		<-done
	}, nil
}

// serveLoop passes requests to fn. It returns when it receives a nil message.
func (f *Fabric) serveLoop(
	prefix string,
	in <-chan *nats.Msg,
	fn func(tenant, channel, carrier string, data []byte, reply func(data []byte)),
) {
	for m := range in {
		if m == nil {
			return
		}
		switch tenant, channel, err := bus.CutChannel(strings.TrimPrefix(m.Subject, prefix)); {
		case err != nil:
			f.endpoint.DropBadSubject(m.Subject, err)
			if f.endpoint.Subjects.CanReply(m.Reply) {
				f.sendError(m.Reply, status.BadName(err))
			}
		case m.Reply == "":
			f.endpoint.Foreign.Add(1)
			f.endpoint.LogDrop(m.Subject, noReplySubject)
		case !f.endpoint.Subjects.CanReply(m.Reply):
			f.endpoint.DropBadReply(m.Subject, m.Reply, "the call was not executed")
		default:
			f.endpoint.CountIn(m)
			fn(tenant, channel, bus.ReadTrace(m.Header), m.Data, func(answer []byte) { f.sendReply(m.Reply, answer) })
		}
	}
}

// sendReply sends a handler's response. If the response is too large for NATS, it sends an
// error instead, so that the requester does not time out.
func (f *Fabric) sendReply(subject string, response []byte) {
	err := f.endpoint.Publisher.Push(bus.Outgoing{Subject: subject, Data: response})
	if err != nil && err.Code == status.CodeTooLarge {
		f.sendError(subject, &status.Error{Code: err.Code, Message: fmt.Sprintf(
			"the response of %d bytes exceeds the NATS max_payload limit; use the HTTP API instead", len(response))})
	}
}

func (f *Fabric) sendError(subject string, err *status.Error) {
	message, _ := json.Marshal(err.Message) // encoding a string cannot fail
	f.endpoint.Respond(subject, fmt.Sprintf(`{"error":%s,"code":%d}`, message, err.Code))
}
