package fabric

import (
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
)

// maxServed is how many questions of applications may wait for a service of
// this node. Overflow: NATS drops the newest, and its request times out; it
// shows in the log of NATS as a slow consumer.
const maxServed = 1024

// Serve answers what applications ask on <prefix>.<what>.<tenant>.<channel>;
// of all nodes that serve it, one gets each question. fn is called on a
// goroutine of its own, in the order of arrival, and must not block. reply
// answers, once, also later and from any goroutine; it never blocks and copies
// its data. A message without a reply subject, or with a bad tenant or channel,
// is counted as foreign and dropped.
//
// stop ends it and joins the goroutine; call it once, before Close. Errors are
// *Error: 400 for a bad name, 503 after Close.
func (f *Fabric) Serve(what string, fn func(tenant, channel string, data []byte, reply func(data []byte))) (stop func(), err error) {
	return f.ServeTraced(what, func(tenant, channel, _ string, data []byte, reply func([]byte)) { fn(tenant, channel, data, reply) })
}

// ServeTraced is Serve for a service that also needs the trace carrier of each request.
func (f *Fabric) ServeTraced(what string, fn func(tenant, channel, carrier string, data []byte, reply func(data []byte))) (stop func(), err error) {
	if !names.IsToken(what) {
		return nil, status.BadName(errors.New("service " + names.Clip(what) + ": want letters, digits, _ and -"))
	}
	if f.ctx.Err() != nil {
		return nil, status.ErrStopping
	}
	in, done := make(chan *nats.Msg, maxServed), make(chan struct{})
	prefix := f.cfg.Prefix + "." + what + "."
	sub, err := f.control.Connection.ChanQueueSubscribe(prefix+">", arbiterQueue, in)
	if err != nil {
		return nil, status.Unavailable("cannot serve " + prefix + ": " + err.Error())
	}
	go func() { // stop joins it
		defer close(done)
		f.serveLoop(prefix, in, fn)
	}()
	return func() {
		_ = sub.Unsubscribe() // fails only when the link is closed
		in <- nil
		<-done
	}, nil
}

// serveLoop hands questions to fn until a nil message comes.
func (f *Fabric) serveLoop(prefix string, in <-chan *nats.Msg, fn func(tenant, channel, carrier string, data []byte, reply func(data []byte))) {
	for m := range in {
		if m == nil {
			return
		}
		tenant, channel, _ := strings.Cut(strings.TrimPrefix(m.Subject, prefix), ".")
		if names.CheckTenant(tenant) != nil || names.CheckChannel(channel) != nil || !bus.IsInbox(m.Reply) {
			f.foreign.Add(1)
			continue
		}
		f.countIn(m)
		fn(tenant, channel, bus.ReadTrace(m.Header), m.Data, func(answer []byte) { f.sendReply(m.Reply, answer) })
	}
}

// sendReply sends the response of a service. If it is too large for NATS, the requester gets an
// error instead of a timeout.
func (f *Fabric) sendReply(subject string, response []byte) {
	if err := f.publisher.Push(bus.Outgoing{Subject: subject, Data: response}); err != nil && err.Code == status.CodeTooLarge {
		text := fmt.Appendf(nil, `{"error":"the response has %d bytes, which exceeds the max_payload of NATS: use the HTTP API","code":%d}`, len(response), err.Code)
		_ = f.publisher.Push(bus.Outgoing{Subject: subject, Data: text}) // fails only if NATS is unavailable
	}
}
