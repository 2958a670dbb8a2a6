package session

import (
	"cmp"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// Permit holds the terms of a subscription, most of which come from a verified subscription token.
type Permit struct {
	// User, if not empty, is the user as whom the session appears in the channel. It replaces
	// the connection's user in the channel's presence list and as the sender of publications.
	User string
	// Claims, if not nil, replaces the connection's public claims in the same places.
	Claims []byte
	// Data, if not nil, is the session's member data in the channel. It must be JSON.
	Data []byte
	// Publish allows the session to publish to the channel while it is subscribed, if the
	// channel's rule requires a token for publishing.
	Publish bool
	// NeedsHook is true if the token does not replace the subscribe hook of the channel's rule.
	NeedsHook bool
	// EndsMs is when the token or the subscribe hook's approval ends, in Unix milliseconds, or 0 for never.
	// The session sets it.
	EndsMs int64
}

// check validates p and compacts its data.
func (p *Permit) check() (err error) {
	if p.User != "" {
		err = names.CheckUser(p.User)
	}
	if err = cmp.Or(err, codec.CheckClaims(p.Claims)); err == nil && p.Data != nil {
		p.Data, err = codec.CompactMemberData(p.Data)
	}
	return err
}

// channelPermit is an element of a session's list of permits. A list needs much less memory
// than a map, and the subscriptions are searched linearly too.
type channelPermit struct {
	channel string
	Permit
	next *channelPermit
}

// UseDialect marks the session as one whose client speaks the protocol of another product. The
// tokens in its subscribe commands are always verified, because they can carry a Permit.
// UseDialect must be called before the session opens.
func (s *Session) UseDialect() { s.config = s.config.forDialects }

// PermitOf returns the Permit of the session's subscription to a channel. It returns the zero
// value if there is none.
func (s *Session) PermitOf(channel string) Permit {
	if s.claims != nil {
		for p := s.claims.permits; p != nil; p = p.next {
			if p.channel == channel {
				return p.Permit
			}
		}
	}
	return Permit{}
}

// UserIn returns the user as whom the session appears in a channel.
func (s *Session) UserIn(channel string) string { return cmp.Or(s.PermitOf(channel).User, s.user) }

// ClaimsIn returns the public claims with which the session appears in a channel.
func (s *Session) ClaimsIn(channel string) []byte {
	p := s.PermitOf(channel)
	if p.Claims != nil || p.User != "" && p.User != s.user { // one user's claims must not describe another user
		return p.Claims
	}
	return s.publicClaims()
}

// senderIn returns the sender of the session's publications in a channel. The connection adds
// the session id.
func (s *Session) senderIn(channel string) *clientv1.Sender {
	return &clientv1.Sender{User: s.UserIn(channel), Claims: s.ClaimsIn(channel), Data: s.PermitOf(channel).Data}
}

// setPermit stores the Permit of a subscription. The zero value removes it.
func (s *Session) setPermit(channel string, p Permit) {
	if s.claims != nil {
		for link := &s.claims.permits; *link != nil; link = &(*link).next {
			if (*link).channel == channel {
				*link = (*link).next
				break
			}
		}
	}
	if p.User == "" && p.Claims == nil && p.Data == nil && !p.Publish && p.EndsMs == 0 {
		return
	}
	if s.claims == nil {
		s.claims = new(claims)
	}
	s.claims.permits = &channelPermit{channel, p, s.claims.permits}
}

// subscribeWithPermit completes a subscribe command whose token a dialect has verified.
func (s *Session) subscribeWithPermit(q pendingDecision, p Permit, rule *Rule, out []Effect) []Effect {
	if err := p.check(); err != nil {
		return append(out, errorReply(q.id, 400, "invalid subscription token: "+err.Error(), false))
	}
	if p.Data != nil {
		q.subscribe.Data = p.Data
	}
	p.EndsMs = unixMillis(q.decision.Expires)
	i := s.findSubscription(q.channel)
	if i < 0 || !s.subs[i].byServer {
		if reply, rejected := s.rejectSubscribe(q.id, q.channel, rule); rejected {
			return append(out, reply)
		}
		return s.startSubscription(q.id, q.subscribe, q.selection, rule, groundsOf(q), s.keepPermit(q.channel, p, out))
	}
	s.subs[i].grounds |= groundsOf(q)
	if cmp.Or(p.User, s.user) != s.UserIn(q.channel) {
		out = s.subs[i].leavePresence(out)
	}
	out = s.keepPermit(q.channel, p, out)
	out = s.subs[i].enterPresence(s.ClaimsIn(q.channel), nil, out)
	return s.adoptSubscription(i, q.id, q.subscribe, q.selection, rule, out)
}

// keepPermit is like setPermit, but also schedules the permit's end.
func (s *Session) keepPermit(channel string, p Permit, out []Effect) []Effect {
	s.setPermit(channel, p)
	if p.EndsMs == 0 {
		return out
	}
	return append(out, ScheduleReview{time.UnixMilli(p.EndsMs)})
}
