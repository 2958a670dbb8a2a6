package fabric

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// This file implements the operations that backends call through the HTTP API. These
// operations use the same subjects and headers as a backend that is connected to NATS, so
// the results are identical.

// Publish sends a backend's publication to the subscribers of its channel, as if it had
// been published on hw.fire or hw.pub. Unlike PublishChannel, it is not subject to
// Class.HistoryChannels.
//
// key is an optional idempotency key. A channel with history stores only one publication
// with a given key within two minutes. Keys are scoped to the channel. For a duplicate, done
// receives the position of the original publication.
//
// For a channel without history, done is called after the data has been written to the
// control link, which gives the caller backpressure. See publishUnstored.
func (f *Fabric) Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	if f.mustHold(p.Channel) {
		f.holdPublication(tenant, p, done, func(p *clientv1.Publication) { f.publishForBackend(tenant, key, p, done) })
		return
	}
	f.publishForBackend(tenant, key, p, done)
}

func (f *Fabric) publishForBackend(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	channel := p.Channel
	o, bad := f.buildPublication(tenant, p)
	if bad == nil {
		bad = f.checkRoute(p.Channel)
	}
	if bad != nil {
		done(nil, bad)
		return
	}
	if f.states.Has(channel) {
		done(nil, errPublishToState)
		return
	}
	stream := f.findStream(tenant, channel)
	if stream == nil {
		f.publishUnstored(tenant, p, o, done)
		return
	}
	o.Subject = f.subjects.Pub + tenant + "." + names.Subject(channel)
	if key != "" {
		o.AddHeader(jetstream.MsgIDHeader, keyID(tenant, channel, key))
		o.Data = bytes.Clone(o.Data) // copied because the message may be resent later
	}
	f.historyClient.store(stream, o, withChannelEpoch(stream, channel, done))
}

// publishUnstored calls done when a publication without history has been written to the control link. A client
// node also waits until its core node has the publication, so that its failure cannot lose a confirmed one.
func (f *Fabric) publishUnstored(tenant string, p *clientv1.Publication, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if confirm := func(err error) { done(nil, err) }; f.IsClient() {
		o.Received = confirm
	} else {
		o.Sent = confirm
	}
	if refused := f.pushAndExport(tenant, p, o); refused != nil {
		done(nil, refused)
	}
}

var errPublishToState = &status.Error{Code: status.CodeBadName, Message: "cannot publish to a state channel; use the update method to change its keys"}

// keyID returns the Nats-Msg-Id for a publication with an idempotency key. NATS
// deduplicates across all channels of a stream, so different arguments must produce
// different IDs.
//
// Release 0.2.0 uses the format of dottedKeyID for every key. keyID keeps that format
// whenever it is unambiguous. During an upgrade, old and new nodes then produce the same
// ID, so a retry is stored only once. A key such as "17.paid" is ambiguous, because its
// first token could be part of the channel name. Such a key is separated from the channel
// name by a space, which is not valid in keys or subjects. The space is also used for every
// channel name that the release does not accept.
func keyID(tenant, channel, key string) string {
	if first, _, dotted := strings.Cut(key, "."); dotted && names.IsToken(first) || names.CheckDotted(channel) != nil {
		return tenant + "." + names.Subject(channel) + " " + key
	}
	return dottedKeyID(tenant, channel, key)
}

func dottedKeyID(tenant, channel, key string) string { return tenant + "." + channel + "." + key }

// SendUser sends data to every connection of a user, like a message on hw.user. It copies
// data. The done callback is called once and must not block. The callback's first argument
// is true if the user was connected to any node. Its second argument is nil or a
// *status.Error.
func (f *Fabric) SendUser(tenant, user string, data []byte, done func(delivered bool, err error)) {
	o, bad := f.buildUserMessage(tenant, user, data)
	f.requestDirect(o, bad, func(sessions int, err error) { done(sessions > 0, err) })
}

// SendSession is like SendUser, but sends to a single session on hw.session.
func (f *Fabric) SendSession(tenant, session string, data []byte, done func(delivered bool, err error)) {
	o, bad := f.buildSessionMessage(tenant, session, data)
	f.requestDirect(o, bad, func(sessions int, err error) { done(sessions > 0, err) })
}

func (f *Fabric) buildUserMessage(tenant, user string, data []byte) (bus.Outgoing, error) {
	return bus.Outgoing{Subject: f.subjects.User + tenant + "." + names.EscapeUser(user), Data: data}, cmp.Or(names.CheckUser(user), names.CheckTenant(tenant))
}

func (f *Fabric) buildSessionMessage(tenant, session string, data []byte) (bus.Outgoing, error) {
	return bus.Outgoing{Subject: f.subjects.Session + tenant + "." + session, Data: data}, cmp.Or(bus.CheckSession(session), names.CheckTenant(tenant))
}

// requestDirect sends a direct message as a request. If badName is not nil, it sends nothing and
// passes that error to done.
func (f *Fabric) requestDirect(o bus.Outgoing, badName error, done func(sessions int, err error)) {
	if badName != nil {
		done(0, status.BadName(badName))
		return
	}
	f.requests.SendTo(o.Subject, o, "the cluster", time.Now(), func(answer []byte, err error) {
		if err != nil {
			done(0, err)
			return
		}
		var result struct {
			Status, Error string
			Sessions      int
		}
		switch {
		case json.Unmarshal(answer, &result) != nil || result.Status == "invalid":
			done(0, &status.Error{Code: status.CodeBadName, Message: "the message was rejected: " + result.Error})
		case result.Status == "delivered":
			done(max(result.Sessions, 1), nil)
		default:
			done(0, nil)
		}
	})
}

// RequestBackend sends a request to a backend on a subject chosen by that backend. The
// trace parameter is the encoded trace context, or "" if the request is not traced.
// RequestBackend copies data and calls done as described for Request.
func (f *Fabric) RequestBackend(subject, trace string, data []byte, done func([]byte, error)) {
	f.requests.SendTo(subject, bus.Outgoing{Subject: subject, Trace: trace, Data: data}, subject, time.Now(), done)
}
