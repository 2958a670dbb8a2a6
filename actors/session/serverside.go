package session

import (
	"bytes"
	"fmt"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

// These events carry session changes that the backend requests through the backend API.
// Each event produces a ChangeDone effect with the same ticket number.
type (
	// ServerSubscribe subscribes the client to a channel, even if the channel rule or the
	// token would not allow it.
	ServerSubscribe struct {
		Ticket  uint32
		Channel string
		Data    []byte // see Join.Data
	}
	// ServerUnsubscribe unsubscribes the client from a channel.
	ServerUnsubscribe struct {
		Ticket  uint32
		Channel string
	}
	// ServerRefresh overrides the expiry time or the claims of the client's token.
	ServerRefresh struct {
		Ticket   uint32
		Expires  time.Time // zero keeps the current expiry time
		Claims   []byte    // new public claims; nil keeps the current claims
		IsPublic bool      // the backend has declared Claims public, so they are not filtered
		Now      time.Time
	}
	// ChangeDone reports the result of a change that the backend requested.
	ChangeDone struct {
		Ticket uint32
		Err    error
	}
)

func (ServerSubscribe) Completes() Result   { return Result{} }
func (ServerUnsubscribe) Completes() Result { return Result{} }
func (ServerRefresh) Completes() Result     { return Result{} }
func (ChangeDone) Awaits() Result           { return Result{} }

// ErrSessionGone is the result of a change to a session that has ended or moved to another
// connection.
var ErrSessionGone = status.Permanent(status.NotFound, "the session is no longer connected to this node")

var (
	errNotSubscribed = status.Permanent(status.NotFound, "the session is not subscribed to this channel")
	errSubscribing   = status.Temporary(status.Conflict,
		"the client is already in the process of subscribing to this channel; try again")
	// errUnsubscribedEarly and errUnsubscribedByServer are sent to clients.
	errUnsubscribedEarly    = status.Permanent(status.Conflict, UnsubscribedEarly)
	errUnsubscribedByServer = status.Permanent(status.Forbidden, "the application has ended the subscription")
)

// TicketOf returns the ticket of e if e is a change that the backend requested. Otherwise
// ok is false.
func TicketOf(e Event) (ticket uint32, ok bool) {
	switch e := e.(type) {
	case ServerSubscribe:
		return e.Ticket, true
	case ServerUnsubscribe:
		return e.Ticket, true
	case ServerRefresh:
		return e.Ticket, true
	}
	return 0, false
}

func (s *Session) serverSubscribe(e ServerSubscribe, out []Effect) []Effect {
	settle := func(err error) []Effect { return append(out, ChangeDone{e.Ticket, err}) }
	rule, known := s.config.rule(e.Channel)
	i := s.findSubscription(e.Channel)
	g := byBackend
	if e.Ticket == 0 {
		g = byLogin
	}
	switch {
	case s.phase != phaseOpen || s.superseded:
		return settle(ErrSessionGone)
	case !known:
		return settle(status.Permanent(status.NotFound, "unknown channel: no channel rule matches it"))
	case i >= 0 && s.subs[i].joined:
		s.subs[i].grounds |= g
		return settle(nil)
	case i >= 0:
		return settle(errSubscribing)
	case len(s.subs) >= s.config.MaxChannels:
		return settle(status.Permanent(status.TooManyRequests,
			fmt.Sprintf("the session has reached the limit of %d channels (edge.max_channels)", len(s.subs))))
	}
	if reply, rejected := s.rejectIfDegraded(0, rule); rejected {
		return settle(status.Temporary(status.Unavailable, reply.Message.GetError().GetMessage()))
	}
	s.attempts++
	s.subs = append(s.subs, subscription{
		channel:  e.Channel,
		attempt:  s.attempts,
		id:       e.Ticket,
		byServer: true,
		grounds:  g,
		present:  rule.Presence,
	})
	return append(out, Acquire{Channel: e.Channel, Attempt: s.attempts, Data: e.Data})
}

// adoptSubscription replaces a server-side subscription with the client's own subscription
// to the same channel. The client may not have been notified of the server-side
// subscription yet.
func (s *Session) adoptSubscription(
	i int,
	id uint32,
	m *clientv1.Subscribe,
	selection Selection,
	rule *Rule,
	out []Effect,
) []Effect {
	sub := &s.subs[i]
	if !sub.joined {
		g, permit := sub.grounds, s.PermitOf(sub.channel)
		out = append(out, sub.fail(errSubscribing), Release{sub.channel})
		s.removeSubscription(i)
		s.setPermit(m.GetChannel(), permit)
		return s.startSubscription(id, m, selection, rule, g, out)
	}
	sub.byServer, sub.watch = false, rule.Presence && m.GetPresence()
	sub.wantsAccess = m.GetAccess()
	out = s.announceAccess(sub, out)
	if len(m.GetData()) > 0 {
		out = sub.enterPresence(s.ClaimsIn(sub.channel), m.GetData(), out)
	}
	return append(out, Leave{Channel: sub.channel, Quiet: true}, Join{
		Channel:   sub.channel,
		Attempt:   sub.attempt,
		ID:        id,
		Since:     m.GetSince(),
		Selection: selection,
		Watch:     sub.watch,
		Expires:   s.tokenExpiry(sub),
	})
}

// fail reports that a subscription could not start. The error is sent to the client or the
// backend, whichever requested the subscription.
func (sub *subscription) fail(err error) Effect {
	if sub.byServer {
		return ChangeDone{sub.id, err}
	}
	return errorReplyFor(sub.id, err)
}

func (s *Session) serverUnsubscribe(e ServerUnsubscribe, out []Effect) []Effect {
	s.flags.set(flagAccessEnded, s.inFlight > 0)
	i := s.findSubscription(e.Channel)
	if i < 0 {
		return s.cancelPendingSubscribe(e, out)
	}
	sub := s.subs[i]
	s.removeSubscription(i)
	if sub.joined {
		out = append(out, Leave{Channel: sub.channel, Error: ErrorMessageFor(0, errUnsubscribedByServer).GetError()})
	} else {
		out = append(out, sub.fail(errUnsubscribedByServer))
	}
	return append(sub.leavePresence(append(out, Release{sub.channel})), ChangeDone{Ticket: e.Ticket})
}

// cancelPendingSubscribe rejects a subscribe command that is still waiting for the
// backend's decision.
func (s *Session) cancelPendingSubscribe(e ServerUnsubscribe, out []Effect) []Effect {
	i := s.findPendingSubscribe(e.Channel)
	if i < 0 {
		return append(out, ChangeDone{e.Ticket, errNotSubscribed})
	}
	s.transient.decisions[i].decision = &Decided{Err: errUnsubscribedByServer}
	return append(s.runDecided(out), ChangeDone{Ticket: e.Ticket})
}

func (s *Session) serverRefresh(e ServerRefresh, out []Effect) []Effect {
	if s.phase != phaseOpen || s.superseded {
		return append(out, ChangeDone{e.Ticket, ErrSessionGone})
	}
	if e.Claims != nil && !bytes.Equal(e.Claims, s.publicClaims()) {
		if s.claims == nil {
			s.claims = new(claims)
		}
		s.claims.public = e.Claims
		for i := range s.subs {
			out = s.subs[i].enterPresence(s.ClaimsIn(s.subs[i].channel), nil, out)
		}
	}
	if !e.Expires.IsZero() {
		out = append(out, SetExpiry{e.Expires}, refreshedReply(0, e.Expires, e.Now))
	}
	return append(out, ChangeDone{Ticket: e.Ticket})
}

// refreshedReply returns the message that informs the client how long its login remains
// valid.
func refreshedReply(id uint32, expires, now time.Time) Reply {
	var left uint64
	if !expires.IsZero() {
		left = uint64(max(expires.Sub(now).Milliseconds(), 0))
	}
	return Reply{
		&clientv1.ServerMessage{
			Id:   id,
			Body: &clientv1.ServerMessage_Refreshed{Refreshed: &clientv1.Refreshed{ExpiresMs: left}},
		},
	}
}

// IsUnsubscribedByServer reports whether an error message means that the backend ended the subscription.
func IsUnsubscribedByServer(message string) bool {
	return message == ErrorMessageFor(0, errUnsubscribedByServer).GetError().GetMessage()
}
