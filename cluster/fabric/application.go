package fabric

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// What applications do over NATS, for those that come by HTTP: with the same
// subjects and headers, and so with the same result.

// Publish sends a publication to the subscribers of its channel, as an application does on
// hw.fire and hw.pub. It is PublishChannel without the limit on channels that
// clients may open (Class.MaxChannels). A key that is not empty keeps a channel
// with history from storing the publication twice within two minutes; it is
// compared with those of the same channel only. Without history, done comes when
// data was written to the control link, so that callers can go at its pace.
func (f *Fabric) Publish(tenant, key string, p *clientv1.Publication, done func(error)) {
	channel := p.Channel
	o, bad := f.publication(tenant, p)
	if bad != nil {
		done(bad)
		return
	}
	stream := f.history.Find(channel)
	if stream == nil {
		o.Sent = done
		if refused := f.publisher.Push(o); refused != nil {
			done(refused)
		}
		return
	}
	o.Subject = f.subjects.Pub + tenant + "." + channel
	if key != "" {
		o.AddHeader(jetstream.MsgIDHeader, keyID(tenant, channel, key))
		o.Data = bytes.Clone(o.Data) // it may be sent again later
	}
	f.following.store(stream, o, done)
}

// keyID returns the Nats-Msg-Id of a publication with an idempotency key. NATS compares it with
// the ids of all channels of the stream, so different arguments must give different ids.
//
// Earlier releases use dottedKeyID for every key. It is kept wherever it is unambiguous, so that a
// retry that reaches both an old and a new node during an upgrade is stored once. If the key begins
// like a further token of the channel, as 17.paid does, a space separates it instead: neither a
// channel nor a key can contain one.
func keyID(tenant, channel, key string) string {
	if first, _, dotted := strings.Cut(key, "."); dotted && names.IsToken(first) {
		return tenant + "." + channel + " " + key
	}
	return dottedKeyID(tenant, channel, key)
}

func dottedKeyID(tenant, channel, key string) string { return tenant + "." + channel + "." + key }

// SendUser sends data to every connection of a user, as an application does on
// hw.user. done is called once and must not block: with whether any node had one, or
// with an *Error. Data is copied.
func (f *Fabric) SendUser(tenant, user string, data []byte, done func(delivered bool, err error)) {
	if err := names.CheckUser(user); err != nil {
		done(false, status.BadName(err))
		return
	}
	f.sendDirect(f.subjects.User, tenant, names.EscapeUser(user), data, done)
}

// SendSession is SendUser for one session, on hw.session.
func (f *Fabric) SendSession(tenant, session string, data []byte, done func(delivered bool, err error)) {
	if err := bus.CheckSession(session); err != nil {
		done(false, status.BadName(err))
		return
	}
	f.sendDirect(f.subjects.Session, tenant, session, data, done)
}

func (f *Fabric) sendDirect(prefix, tenant, name string, data []byte, done func(delivered bool, err error)) {
	if err := names.CheckTenant(tenant); err != nil {
		done(false, status.BadName(err))
		return
	}
	subject := prefix + tenant + "." + name
	f.requests.AskAt(subject, bus.Outgoing{Subject: subject, Data: data}, "the cluster", time.Now(), func(answer []byte, err error) {
		if err != nil {
			done(false, err)
			return
		}
		var result struct{ Status, Error string }
		if json.Unmarshal(answer, &result) != nil || result.Status == "invalid" {
			done(false, &status.Error{Code: status.CodeBadName, Message: "the message was refused: " + result.Error})
			return
		}
		done(result.Status == "delivered", nil)
	})
}

// Question asks an application on a subject of its own. trace is a traceparent; "" without.
// done is as that of Request. Data is copied.
func (f *Fabric) Question(subject, trace string, data []byte, done func([]byte, error)) {
	f.requests.AskAt(subject, bus.Outgoing{Subject: subject, Trace: trace, Data: data}, subject, time.Now(), done)
}
