package fabric

import (
	"errors"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
)

// RawPublication is a backend's publication as it arrived on NATS.
type RawPublication struct {
	Header map[string][]string
	Data   []byte
}

// divert offers a backend's publication to Config.Divert, and reports whether it was taken.
func (f *Fabric) divert(m *nats.Msg, tenant, channel string) bool {
	if f.cfg.Divert == nil {
		return false
	}
	if !f.classOf(channel).IsDiverted() {
		return false
	}
	reply := m.Reply
	return f.cfg.Divert(tenant, channel, RawPublication{Header: m.Header, Data: m.Data}, func(ack []byte, err error) {
		if why, failed := errors.AsType[*status.Error](err); failed {
			f.refuse(tenant, reply, why)
		} else if bus.IsInbox(reply) {
			f.respond(reply, string(ack))
		}
	})
}

// StoreRaw stores a publication that a backend has sent in another region. It calls done once,
// with the stream's acknowledgment, which can itself report an error, or with a *status.Error.
// The publication must not be modified afterward. The callback must not block.
func (f *Fabric) StoreRaw(tenant, channel string, p RawPublication, done func(ack []byte, err error)) {
	subject, bad := bus.ChannelSubject(f.subjects.Pub, tenant, channel)
	if bad == nil {
		bad = f.checkRoute(channel)
	}
	s := f.findStream(tenant, channel)
	o := bus.Outgoing{Subject: subject, Data: p.Data, Header: nats.Header{}}
	maps.Copy(o.Header, p.Header)
	switch {
	case bad != nil:
		done(nil, bad)
	case f.states.Has(channel):
		done(nil, errPublishToState)
	case s == nil:
		done(nil, status.ErrNoHistory)
	case f.history.HasTenants():
		f.historyClient.relayInTurn(s, o, func(ack []byte, why *status.Error) { done(ack, status.OrNil(why)) })
	default:
		if refusal := f.checkWrite(s, o); refusal != nil {
			done(nil, refusal)
			return
		}
		o.Subject = s.PublishSubject(subject)
		f.historyClient.acks.Send(o, "the stream", time.Now(), func(ack []byte, err error) {
			if why, failed := errors.AsType[*status.Error](err); failed && why.Code == status.CodeTimeout {
				err = status.ErrAckUnknown
			}
			done(ack, err)
		})
	}
}
