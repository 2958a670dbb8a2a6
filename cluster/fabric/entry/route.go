package entry

import (
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	"hawser/proto/names"
)

const (
	// headerForwarded marks forwarded publications, so that nodes with different channel
	// rules do not forward them back and forth.
	headerForwarded = "Hw-Forwarded"
	// forwardedCopy is the value of headerForwarded in a copy for the subscribers of hw.pub.
	forwardedCopy = "copy"
)

// A publication is a backend's message on hw.fire or hw.pub.
type publication struct {
	*nats.Msg
	tenant, channel string
	inbox           string // the reply subject, or "" if there is none to which the node may respond
	isPub           bool   // it was sent to hw.pub instead of hw.fire
	hasEntered      bool   // a mapping of this node's server has kept it from the subscribers of its subject
	wasHeld         bool   // it has waited for the new rule of its channel
}

// enter handles a message that this node's server has mapped, and whose subject has been restored.
func (r *Router) enter(m *nats.Msg) {
	r.cfg.Live.RemoveStamp(m)
	delete(m.Header, headerForwarded) // a backend has copied it from a message that it received
	var err error
	switch kind, tenant, channel := r.subjects.Parse(m.Subject); {
	case kind == bus.KindUser, kind == bus.KindSession:
		err = r.cfg.Live.Enter(m)
	case kind == bus.KindFire && !r.needsRoute(channel):
		if !r.hasRule(channel) && !r.hasListeners(m.Subject) {
			r.endpoint.LogDrop(m.Subject, noRule.Refusal)
		}
		err = r.cfg.Live.Enter(m)
	case kind == bus.KindFire || kind == bus.KindPub:
		r.accept(publication{Msg: m, tenant: tenant, channel: channel, isPub: kind == bus.KindPub, hasEntered: true})
	case r.hasListeners(m.Subject): // the subject is not valid, but that is for its subscribers to decide
		err = r.endpoint.Publisher.Write(m)
	default:
		why := r.subjects.Explain(m.Subject)
		r.endpoint.DropBadSubject(m.Subject, why)
		if r.subjects.CanReply(m.Reply) {
			r.respond(publication{inbox: m.Reply}, apiError{Code: http.StatusBadRequest, Description: why.Error()}.ack())
		}
	}
	switch {
	case err == nil:
	case errors.Is(err, nats.ErrMaxPayload) || errors.Is(err, nats.ErrBadSubject):
		// One backend's mistake is no gap for all tenants.
		r.logFailure(m.Subject, status.OfPublish(err))
	default:
		r.reportLoss()
	}
}

// needsRoute reports whether a publication on hw.fire must be kept from the subscribers of that subject.
func (r *Router) needsRoute(channel string) bool {
	class := r.cfg.Rules.ClassOf(channel)
	return (class.HasStream() && !class.PubOnly) || class.IsDiverted()
}

func (r *Router) hasRule(channel string) bool { return r.cfg.Rules.Classes().Index(channel) >= 0 }

func (r *Router) reportLoss() {
	r.endpoint.Log.Error("messages of NATS backends were lost because this node could not pass them on in time; notifying clients")
	r.cfg.Live.ReportEntryLoss()
}

// hasListeners reports whether anything but the forwarding node subscribes to a subject.
func (r *Router) hasListeners(subject string) bool {
	return r.cfg.Server.HasSubscribers(subject, ForwarderQueue)
}

// accept routes a publication at once, or when the new rule of its channel applies.
func (r *Router) accept(p publication) {
	book := r.cfg.Rules
	if r.subjects.CanReply(p.Reply) {
		p.inbox = p.Reply
	}
	switch {
	case history.IsMarker(p.Header, p.Data) && !p.hasEntered:
		// It is meant only for the stream that listens on its subject.
	case r.cfg.History.HasTenants() && r.cfg.Writer.Sheds(p.tenant):
		// All tenants share one queue, so this must be quick.
		r.refuse(p, status.ErrOutboxFull)
	case !book.MustHold(p.channel):
		r.route(p)
	case book.ClassOf(p.channel).IsState() || book.ClassOf(p.channel).IsDiverted() || !p.isRegular(r.findStream(p)):
		p.wasHeld = true
		book.Hold(p.tenant, p.Size(), func(err *status.Error) {
			if err != nil {
				r.refuse(p, err)
				return
			}
			r.route(p)
		})
	}
}

func (r *Router) findStream(p publication) *history.Stream {
	return r.cfg.History.Of(r.cfg.History.Find(p.channel), p.tenant)
}

// isRegular reports whether the publication has reached its subscribers or its stream without help.
func (p publication) isRegular(s *history.Stream) bool {
	if p.wasHeld || p.hasEntered {
		return false
	}
	if s == nil {
		return !p.isPub
	}
	return p.isPub && !s.IsIndirect()
}

// route passes a publication on, as the current class of its channel requires.
func (r *Router) route(p publication) {
	book, stream := r.cfg.Rules, r.findStream(p)
	class, hasRule := book.ClassOf(p.channel), r.hasRule(p.channel)
	switch {
	case p.hasEntered && !hasRule && r.hasListeners(p.Subject): // the subject belongs to the backends
		r.check(p, r.endpoint.Publisher.Write(p.Msg))
		return
	case class.IsState():
		r.reject(p, noPublications)
		return
	case class.IsDiverted() && r.divert(p):
		return
	case p.isRegular(stream):
		return // the forwarding node's subscriptions cannot exclude all regular traffic
	}
	if p.Reply != p.inbox && !r.cfg.Live.IsNumbered(p.Msg) {
		r.endpoint.DropBadReply(p.Subject, p.Reply, "the publication is not acknowledged")
	}
	// Without a response, delivery to some subscribers is better than none.
	if p.inbox != "" || book.IsOutdated() {
		if err := book.Check(p.channel); err != nil {
			r.refuse(p, err)
			return
		}
	}
	header, isStray := nats.Header{}, (stream != nil) != p.isPub
	maps.Copy(header, p.Header)
	if isStray {
		if p.Header[headerForwarded] != nil {
			r.endpoint.Log.Error("publication lost because nodes disagree on whether history is enabled for its channel; use the same channel rules on all nodes",
				"tenant", p.tenant, "channel", p.channel)
			return
		}
		header[headerForwarded] = []string{"1"}
	}
	switch {
	case stream != nil:
		r.store(p, stream, header)
	case !hasRule:
		r.reject(p, noRule)
		return
	case expectsStream(p.Header):
		r.reject(p, noStream)
		return
	default:
		r.deliver(p, header)
	}
	if isStray {
		r.Strays.Add(1)
	}
}

// store passes a publication to its stream, which acknowledges it. With tenants, this node passes the
// acknowledgement on.
func (r *Router) store(p publication, s *history.Stream, header nats.Header) {
	o := bus.Outgoing{Subject: r.subjects.Pub + p.tenant + "." + names.Subject(p.channel), Header: header, Data: p.Data}
	hasTenants, destination := r.cfg.History.HasTenants(), s.PublishSubject(o.Subject)
	var duplicate *nats.Msg
	if isRerouted := hasTenants || destination != p.Subject; isRerouted && r.needsCopy(p) {
		if header.Get(jetstream.MsgIDHeader) == "" {
			// The manual promises that the copy of a stored publication has an ID.
			header.Set(jetstream.MsgIDHeader, nuid.Next())
		}
		duplicate = copyOf(p, header)
	}
	r.cfg.Writer.ScopeID(s, p.tenant, p.channel, header)
	if hasTenants {
		r.storeForTenant(p, s, o, duplicate)
		return
	}
	err := r.cfg.Writer.Check(s, o)
	if err == nil && p.hasEntered && p.inbox != "" && !r.hasListeners(destination) {
		err = status.ErrNoStream // NATS reports this only to the connection that publishes
	}
	if err != nil {
		r.refuse(p, err)
		return
	}
	m := &nats.Msg{Subject: destination, Reply: r.replyFor(p, destination != o.Subject), Header: header, Data: p.Data}
	if r.check(p, r.endpoint.Publisher.Write(m)) && duplicate != nil {
		_ = r.endpoint.Publisher.Write(duplicate) // the publisher counts a failure
	}
}

// storeForTenant implements store in a cluster with tenants. Unless c is nil, it is published after o.
func (r *Router) storeForTenant(p publication, s *history.Stream, o bus.Outgoing, c *nats.Msg) {
	if c != nil {
		var once sync.Once // the write may be repeated
		o.Sent = func(err error) {
			if err == nil {
				once.Do(func() {
					_ = r.endpoint.Publisher.Push(bus.Outgoing{Subject: c.Subject, Header: c.Header, Data: c.Data})
				})
			}
		}
	}
	r.cfg.Writer.StoreRaw(s, o, func(ack []byte, why *status.Error) {
		if why == status.ErrAckUnknown { // there is no response if the publication may have been stored
			r.logFailure(p.Subject, why)
			return
		}
		r.acknowledge(p, ack, why)
	})
}

// deliver passes a publication to the subscribers of its channel, which has no history.
func (r *Router) deliver(p publication, header nats.Header) {
	if err := r.cfg.Live.Err(); err != nil && p.inbox != "" {
		r.check(p, err)
		return
	}
	var duplicate *nats.Msg
	if r.needsCopy(p) {
		duplicate = copyOf(p, header)
	}
	m := &nats.Msg{Subject: r.subjects.Fire + p.tenant + "." + names.Subject(p.channel), Header: header, Data: p.Data}
	if !r.check(p, r.cfg.Live.Enter(m)) {
		return
	}
	if duplicate != nil {
		_ = r.endpoint.Publisher.Write(duplicate) // the publisher counts a failure
	}
	// In the other cases, the stream of a later class has responded.
	if p.hasEntered || p.wasHeld || !r.cfg.History.HasDirectStream(p.channel) {
		r.respond(p, writes.AckNotStored)
	}
}

// check reports whether a publication has been passed on. After a temporary error, the backend gets no
// response, so that it retries.
func (r *Router) check(p publication, err error) bool {
	if errors.Is(err, nats.ErrMaxPayload) { // the added header does not fit
		r.refuse(p, status.OfPublish(err))
	} else if err != nil {
		why, ok := errors.AsType[*status.Error](err)
		if !ok {
			why = status.OfPublish(err)
		}
		r.logFailure(p.Subject, why)
	}
	return err == nil
}

// needsCopy reports whether the mapping has taken a publication away from backends that subscribe to hw.pub.
func (r *Router) needsCopy(p publication) bool {
	return p.hasEntered && p.isPub && r.hasListeners(p.Subject)
}

// copyOf returns a publication for the subscribers of its original subject. It has no reply subject, so
// only hawser responds.
func copyOf(p publication, header nats.Header) *nats.Msg {
	c := &nats.Msg{Subject: p.Subject, Header: nats.Header{}, Data: p.Data}
	maps.Copy(c.Header, header)
	c.Header.Set(headerForwarded, forwardedCopy)
	return c
}

// divert offers a publication to Config.Divert, and reports whether it was taken.
func (r *Router) divert(p publication) bool {
	if r.cfg.Divert == nil {
		return false
	}
	needsCopy, duplicate := r.needsCopy(p), copyOf(p, p.Header)
	isTaken := r.cfg.Divert(p.tenant, p.channel, RawPublication{Header: p.Header, Data: p.Data},
		func(ack []byte, err error) {
			why, _ := errors.AsType[*status.Error](err)
			r.acknowledge(p, ack, why)
		})
	if isTaken && needsCopy {
		_ = r.endpoint.Publisher.Write(duplicate) // the publisher counts a failure
	}
	return isTaken
}

// respond writes the response behind the publication, so the server has received both or neither.
func (r *Router) respond(p publication, response string) {
	if p.inbox != "" {
		// If the write fails, the backend retries.
		_ = r.endpoint.Publisher.Write(&nats.Msg{Subject: p.inbox, Data: []byte(response)})
	}
}

// expectsStream reports whether the headers require a specific JetStream stream or stream
// state.
func expectsStream(h nats.Header) bool {
	for name := range h {
		if isExpectation(name) {
			return true
		}
	}
	return false
}

// isExpectation reports whether a header states a condition for the stream that stores its message.
func isExpectation(header string) bool { return strings.HasPrefix(header, "Nats-Expected-") }
