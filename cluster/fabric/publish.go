package fabric

import (
	"maps"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// This file contains the sending side. A publication waits while its channel's rule is changing, and then goes to
// package writes if the channel has history, and otherwise to package live.

// PublishChannel sends a publication to the subscribers of its channel on all nodes. The
// sender and the trace context are included if they are set. PublishChannel copies the
// data. The done callback is called once, with nil or a *status.Error, and must not block.
//
// For a channel without history, done is called before PublishChannel returns, unless the channel's
// rule is changing, the node can change its server or it has been quiet. On a core node, success means only that the
// publication is queued. It fails with code 503 unless this node is in contact with all nodes that serve clients.
//
// For a channel with history, done may be called on any goroutine. A nil error guarantees
// that the stream has stored the publication, and done receives its position. After some
// errors with code 503, the publication may have been stored anyway. In that case, the error
// message mentions the possibility.
func (f *Fabric) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	if f.rules.MustHold(p.Channel) {
		f.holdPublication(tenant, p, done, func(p *clientv1.Publication) { f.publishForClient(tenant, p, done) })
		return
	}
	f.publishForClient(tenant, p, done)
}

func (f *Fabric) publishForClient(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	o, bad := f.endpoint.Subjects.BuildPublication(tenant, p)
	if bad == nil {
		bad = f.rules.Check(p.Channel)
	}
	if bad != nil {
		done(nil, bad)
		return
	}
	s := f.findStream(tenant, p.Channel)
	switch {
	case s != nil:
		o.Subject = f.endpoint.Subjects.Pub + tenant + "." + names.Subject(p.Channel)
		f.writer.StoreForClient(s, o, withChannelEpoch(s, p.Channel, done))
	case f.role.IsClient() || f.failover.HasAlternative(): // the publication may wait for another server, and then fail
		f.publishUnstored(tenant, p, o, done)
	default:
		if refused := f.live.Publish(tenant, p, o); refused != nil {
			done(nil, refused)
			return
		}
		f.live.Confirm(func(err error) { done(nil, err) })
	}
}

// Publish sends a backend's publication to the subscribers of its channel, as if it had
// been published on hw.fire or hw.pub. Unlike PublishChannel, it is not subject to
// Class.HistoryChannels.
//
// key is an optional idempotency key. A channel with history stores only one publication
// with a given key within two minutes. Keys are scoped to the channel. For a duplicate, done
// receives the position of the original publication.
//
// For a channel without history, done is called after the data has been written to the
// control connection, which gives the caller backpressure. See publishUnstored.
func (f *Fabric) Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	if f.rules.MustHold(p.Channel) {
		f.holdPublication(tenant, p, done, func(p *clientv1.Publication) { f.publishForBackend(tenant, key, p, done) })
		return
	}
	f.publishForBackend(tenant, key, p, done)
}

func (f *Fabric) publishForBackend(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	channel := p.Channel
	o, bad := f.endpoint.Subjects.BuildPublication(tenant, p)
	if bad == nil {
		bad = f.rules.Check(p.Channel)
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
	o.Subject = f.endpoint.Subjects.Pub + tenant + "." + names.Subject(channel)
	if key != "" {
		o.AddHeader(jetstream.MsgIDHeader, writes.KeyID(tenant, channel, key))
	}
	f.writer.Store(stream, o, withChannelEpoch(stream, channel, done))
}

// publishUnstored calls done when a publication without history has been written to the control connection. A client node
// also waits until its core node has the publication, so that its failure cannot lose a confirmed one.
func (f *Fabric) publishUnstored(
	tenant string,
	p *clientv1.Publication,
	o bus.Outgoing,
	done func(*clientv1.Position, error),
) {
	if confirm := func(err error) { done(nil, err) }; f.role.IsClient() {
		o.Received = confirm
	} else {
		o.Sent = func(err error) {
			if err != nil {
				confirm(err)
				return
			}
			f.live.Confirm(confirm)
		}
	}
	if refused := f.live.Publish(tenant, p, o); refused != nil {
		done(nil, refused)
	}
}

// holdPublication passes a copy of p to send when its channel has its new rule or leader, or passes an error to done.
func (f *Fabric) holdPublication(
	tenant string,
	p *clientv1.Publication,
	done func(*clientv1.Position, error),
	send func(*clientv1.Publication),
) {
	p = proto.CloneOf(p)
	f.rules.Hold(tenant, proto.Size(p), func(err *status.Error) {
		switch class := f.rules.ClassOf(p.Channel); {
		case err != nil:
			done(nil, err)
		case class.IsState():
			done(nil, errPublishToState)
		case class.Home != "": // only the caller can reach the home
			done(nil, status.ErrRuleChanging)
		default:
			send(p)
		}
	})
}

// withChannelEpoch returns a callback that converts a position in s to a position of the channel, and
// passes it to done.
func withChannelEpoch(
	s *history.Stream,
	channel string,
	done func(*clientv1.Position, error),
) func(*clientv1.Position, error) {
	if !s.MayHaveOwnEpoch(channel) {
		return done
	}
	return func(p *clientv1.Position, err error) {
		if p != nil {
			p.Incarnation = s.ChannelEpoch(p.Incarnation, channel)
		}
		done(p, err)
	}
}

var errPublishToState = &status.Error{
	Code:    status.CodeBadName,
	Message: "cannot publish to a state channel; use the update method to change its keys",
}

// StoreRaw stores a publication that a backend has sent in another region. It calls done once,
// with the stream's acknowledgment, which can itself report an error, or with a *status.Error.
// The publication must not be modified afterward. The callback must not block.
func (f *Fabric) StoreRaw(tenant, channel string, p entry.RawPublication, done func(ack []byte, err error)) {
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad == nil {
		bad = f.rules.Check(channel)
	}
	switch s := f.findStream(tenant, channel); {
	case bad != nil:
		done(nil, bad)
	case f.states.Has(channel):
		done(nil, errPublishToState)
	case s == nil:
		done(nil, status.ErrNoHistory)
	default:
		o := bus.Outgoing{Subject: subject, Data: p.Data, Header: nats.Header{}}
		maps.Copy(o.Header, p.Header)
		f.writer.ScopeID(s, tenant, channel, o.Header)
		f.writer.StoreRaw(s, o, func(ack []byte, why *status.Error) { done(ack, status.OrNil(why)) })
	}
}

// CheckRoute returns the result of rules.Book.Check. The Fabric's own methods call that before they write.
func (f *Fabric) CheckRoute(channel string) error { return status.OrNil(f.rules.Check(channel)) }

// Forwards reports whether publications sent to the wrong subject for a channel still reach
// its subscribers.
func (f *Fabric) Forwards(channel string) bool {
	if f.rules.ClassOf(channel).PubOnly {
		return false
	}
	return !f.IsExternal() || f.rules.Classes().Forwards(channel)
}

// SendUser sends data to every connection of a user, like a message on hw.user. It copies
// data. The done callback is called once and must not block. The callback's first argument
// is true if the user was connected to any node. Its second argument is nil or a
// *status.Error.
func (f *Fabric) SendUser(tenant, user string, data []byte, done func(delivered bool, err error)) {
	f.live.SendDirect(live.Direct{Tenant: tenant, User: user, Data: data},
		func(sessions int, err error) { done(sessions > 0, err) })
}

// SendSession is like SendUser, but sends to a single session. See live.Delivery.SendSession.
func (f *Fabric) SendSession(tenant, session string, data []byte, done func(delivered bool, err error)) {
	f.live.SendSession(tenant, session, data, done)
}

// RelayDirects makes the cluster pass each direct message of a backend to the other regions. See
// live.Delivery.SetRelay.
func (f *Fabric) RelayDirects(r live.DirectRelay) {
	f.live.SetRelay(r)
	f.entry.Reroute()
}
