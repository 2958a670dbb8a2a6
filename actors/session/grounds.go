package session

import (
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/status"
)

// grounds is the set of reasons for which a subscription may exist, apart from the channel's rule and the
// connection's grants. A subscription ends as soon as it has neither. A handover carries these values.
type grounds uint8

const (
	byBackend grounds = 1 << iota // the backend's subscribe call or proxy; lasts as long as the connection
	byLogin                       // the login lists the channel; lasts until a refresh omits it
	byHook                        // the subscribe hook; it is asked again for each new connection token
	byToken                       // a subscription token; lasts until Permit.EndsMs
)

// hookPatience is how long an approval outlasts a refresh while the subscribe hook is unavailable, unless the
// previous token had an expiry.
const hookPatience = time.Minute

// maxVerifying limits the renewals of one subscription that are in progress. A Centrifugo client may send several at once.
const maxVerifying = 4

type (
	// VerifyGrounds checks a subscription token or a grant for an existing subscription. The result is a
	// GroundsVerified event.
	VerifyGrounds struct {
		ID           uint32 // id of the client's refresh command
		IsSilent     bool   // no command is waiting for the result
		Channel      string
		Attempt      uint32
		User         string
		Token, Grant string
		ByLogin      bool // see RequestDecision.ByLogin
	}
	// GroundsVerified is the result of VerifyGrounds.
	GroundsVerified struct {
		Request VerifyGrounds
		Decided // its ticket is unused
		Now     time.Time
	}
	// AskHookAgain repeats the subscribe hook's request for an existing subscription. The result is a
	// HookAnswered event.
	AskHookAgain struct {
		Channel    string
		Attempt    uint32
		User, Path string
		Claims     []byte
		IsFinal    bool // the subscription ends if the hook is unavailable
	}
	// HookAnswered is the result of AskHookAgain.
	HookAnswered struct {
		Request AskHookAgain
		Err     error
	}
	// ScheduleReview requests a ReviewDue event at the given time or earlier.
	ScheduleReview struct{ At time.Time }
	// ReviewDue makes the session end the expired subscriptions. It cancels all earlier schedules.
	ReviewDue struct{ Now time.Time }
)

func (e VerifyGrounds) Awaits() Result      { return resultOf[VerifyGrounds](e.Attempt) }
func (e GroundsVerified) Completes() Result { return e.Request.Awaits() }
func (AskHookAgain) Awaits() Result         { return Result{} } // after a handover, Permit.EndsMs repeats it
func (HookAnswered) Completes() Result      { return Result{} }
func (ScheduleReview) Awaits() Result       { return Result{} }
func (ReviewDue) Completes() Result         { return Result{} }

func (e VerifyGrounds) carry(state *carriedv1.Session) {
	if !e.IsSilent {
		body := &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: e.Token, Channel: e.Channel}}
		state.Commands = append(state.Commands, &clientv1.ClientMessage{Id: e.ID, Body: body})
	}
}

// SubscriptionExpired is the message with which a subscription ends when its token expires.
const SubscriptionExpired = "the subscription token has expired; subscribe again with a new token"

// These errors are temporary, because the client may have another credential for the channel.
var (
	errTokenExpired = status.Temporary(status.Conflict, SubscriptionExpired)
	errGrantEnded   = status.Temporary(status.Conflict,
		"the connection's new token does not grant this subscription; subscribe again")
	errApprovalEnded = status.Temporary(status.Conflict,
		"the subscribe hook has not approved this subscription for the connection's new token; subscribe again")
)

func acceptsToken(rule *Rule) bool {
	return rule.Subscribe == channelrule.ByToken || rule.Subscribe == channelrule.ByApp
}

// endIfGroundless ends a subscription that nothing grants any longer. It moves the last subscription to index i.
func (s *Session) endIfGroundless(i int, reason error, out []Effect) []Effect {
	sub := &s.subs[i]
	if rule, known := s.config.rule(sub.channel); sub.grounds != 0 || known && s.maySubscribe(rule, sub.channel) {
		return out
	}
	return s.terminate(Terminate{sub.channel, reason}, out)
}

// reviewGrounds applies the connection's new credential to the subscriptions.
func (s *Session) reviewGrounds(e Verified, out []Effect) []Effect {
	s.flags.set(flagAccessEnded, s.inFlight > 0)
	for i := len(s.subs) - 1; i >= 0; i-- { // backward, because a removal moves the last subscription
		sub := &s.subs[i]
		switch {
		case slices.Contains(e.Identity.Channels, sub.channel):
			sub.grounds |= byLogin
		case e.Identity.ByApp:
			sub.grounds &^= byLogin
		}
		if sub.grounds&byHook != 0 {
			out = s.limitApproval(sub, e, out)
		}
		out = s.endIfGroundless(i, errGrantEnded, out)
	}
	return out
}

// limitApproval limits the subscribe hook's approval to the life of the previous token, and asks for a new
// one. The request counts as a subscribe command, and waits for that limit if the client refreshes too often.
func (s *Session) limitApproval(sub *subscription, e Verified, out []Effect) []Effect {
	if s.PermitOf(sub.channel).EndsMs == 0 {
		ends := e.PreviousExpiry
		if ends.IsZero() {
			ends = e.Now.Add(hookPatience)
		}
		out = s.setEnd(sub.channel, ends, out)
	}
	if !s.setup.takeToken(e.Now, setupCommands*s.config.MaxChannels) {
		return out
	}
	return append(out, s.askHookAgain(sub, false))
}

func (s *Session) askHookAgain(sub *subscription, isFinal bool) AskHookAgain {
	return AskHookAgain{
		Channel: sub.channel,
		Attempt: sub.attempt,
		User:    s.user,
		Path:    s.path(),
		Claims:  s.publicClaims(),
		IsFinal: isFinal,
	}
}

func (s *Session) handleHookAnswered(e HookAnswered, out []Effect) []Effect {
	i := s.findAttempt(e.Request.Channel, e.Request.Attempt)
	if i < 0 || s.subs[i].grounds&byHook == 0 {
		return out
	}
	if e.Err != nil && !e.Request.IsFinal && ErrorMessageFor(0, e.Err).GetError().Temporary {
		return out
	}
	out = s.setEnd(e.Request.Channel, time.Time{}, out)
	if e.Err == nil {
		return out
	}
	s.subs[i].grounds &^= byHook
	return s.endIfGroundless(i, errApprovalEnded, out)
}

// setEnd sets the time at which a subscription's token or approval ends. The zero time removes it.
func (s *Session) setEnd(channel string, ends time.Time, out []Effect) []Effect {
	p := s.PermitOf(channel)
	if p.EndsMs == 0 && ends.IsZero() {
		return out
	}
	p.EndsMs = unixMillis(ends)
	return s.keepPermit(channel, p, out)
}

// tokenExpiry returns when a subscription's token expires, or the zero time.
func (s *Session) tokenExpiry(sub *subscription) time.Time {
	if sub.grounds&byToken == 0 {
		return time.Time{}
	}
	if ms := s.PermitOf(sub.channel).EndsMs; ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

func (s *Session) handleReviewDue(e ReviewDue, out []Effect) []Effect {
	if s.claims == nil {
		return out
	}
	var due []string
	var nextMs int64
	for p := s.claims.permits; p != nil; p = p.next {
		switch {
		case p.EndsMs == 0:
		case p.EndsMs <= e.Now.UnixMilli():
			due = append(due, p.channel)
		case nextMs == 0 || p.EndsMs < nextMs:
			nextMs = p.EndsMs
		}
	}
	for _, channel := range due {
		i := s.findSubscription(channel)
		if s.subs[i].grounds&byHook != 0 {
			out = append(out, s.askHookAgain(&s.subs[i], true))
			continue
		}
		s.subs[i].grounds &^= byToken
		out = s.endIfGroundless(i, errTokenExpired, s.setEnd(channel, time.Time{}, out))
	}
	if nextMs != 0 {
		out = append(out, ScheduleReview{time.UnixMilli(nextMs)})
	}
	return out
}

// renewSubscription handles a refresh command with a subscription token.
func (s *Session) renewSubscription(id uint32, m *clientv1.Refresh, out []Effect) []Effect {
	i := s.findSubscription(m.Channel)
	switch {
	case i < 0:
		return append(out, errorReply(id, 404, "not subscribed to this channel", false))
	case m.Token == "":
		return append(out, errorReply(id, 400, `a "refresh" command with a channel requires a subscription token`, false))
	case s.subs[i].verifying == maxVerifying:
		return append(out, errorReply(id, 429, "too many tokens of this subscription are being verified", true))
	}
	return append(out, s.verifyGrounds(&s.subs[i], VerifyGrounds{ID: id, Token: m.Token}))
}

// verifyGrounds completes a request that has its token or its grant.
func (s *Session) verifyGrounds(sub *subscription, e VerifyGrounds) VerifyGrounds {
	sub.verifying++
	e.Channel, e.Attempt, e.User, e.ByLogin = sub.channel, sub.attempt, s.user, s.isByLogin()
	return e
}

func (s *Session) handleGroundsVerified(e GroundsVerified, out []Effect) []Effect {
	q := e.Request
	i := s.findAttempt(q.Channel, q.Attempt)
	reply := errorReply(q.ID, 404, "not subscribed to this channel", false)
	if i >= 0 {
		s.subs[i].verifying--
		reply = refreshedReply(q.ID, e.Expires, e.Now)
	}
	switch rule, _ := s.config.rule(q.Channel); {
	case i < 0:
	case e.Err != nil: // the subscription keeps its grounds
		reply = errorReplyFor(q.ID, e.Err)
	case !e.ByToken:
		s.subs[i].grounds |= byBackend
	case acceptsToken(rule) || s.subs[i].grounds&byToken != 0:
		s.subs[i].grounds = s.subs[i].grounds&^byHook | byToken
		out = s.setEnd(q.Channel, e.Expires, out)
	}
	if q.IsSilent {
		return out
	}
	return append(out, reply)
}

// groundsOf returns the grounds that a decision gives to a subscription.
func groundsOf(q pendingDecision) grounds {
	switch d := q.decision; {
	case d.ByToken:
		return byToken
	case d.ByHook:
		return byHook
	case q.permitted && !d.ByGrant: // only the filters have decided
		return 0
	}
	return byBackend
}
