package session

import (
	"fmt"
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
)

// subscription holds a session's state for one channel that it subscribes to.
type subscription struct {
	channel string
	attempt uint32 // used to match an Acquired event with the corresponding Acquire effect
	id      uint32 // id of the client's command
	joined  bool   // false until the broker subscription is ready
	present bool   // the channel's rule enables presence
	watch   bool   // the client requested presence join and leave events
	// byServer is true if the backend created the subscription. In that case, the id field
	// contains the ticket of the ServerSubscribe event.
	byServer    bool
	grounds     grounds
	verifying   uint8 // the number of outstanding VerifyGrounds effects
	wantsAccess bool  // the client has asked whether it may update the state channel
	readOnly    bool  // the client has been told that it may not update the state channel
}

const (
	// maxEpoch is the maximum length of the epoch in a client's position, in bytes.
	maxEpoch = 64
	// latest is the value of Subscribe.recover that requests only the newest publication.
	latest = "latest"
	// TokenRequired is part of the error message for a dialect's subscribe command that lacks a required
	// subscription token.
	TokenRequired = "send a subscription token for the channel"
	// UnsubscribedEarly is the error message for a subscribe command that the client
	// canceled by unsubscribing before the subscription began.
	UnsubscribedEarly = "unsubscribed before the subscription began"
	// AlreadySubscribed is the error message for a subscribe command that repeats an earlier one.
	AlreadySubscribed = "already subscribed to this channel"
)

func (s *Session) subscribe(id uint32, m *clientv1.Subscribe, out []Effect) []Effect {
	channel := m.GetChannel()
	if err := names.CheckChannel(channel); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	if len(m.GetSince().GetIncarnation()) > maxEpoch {
		return append(out, errorReply(id, 400, "\"since.incarnation\" must be at most 64 bytes long", false))
	}
	data, err := codec.CompactMemberData(m.GetData())
	if err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	m.Data = data
	selection, err := parseSelection(m)
	if err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	rule, known := s.config.rule(channel)
	if !known {
		return append(out, s.rejectUnknownChannel(id, channel))
	}
	if rule.IsState() && selection != (Selection{}) {
		return append(out, rejectOnState(id, `"filter" and "recover"`, "every subscriber receives all keys"))
	}
	s.restrictSubscribe(m, &selection, rule)
	mustVerify := s.config.isDialect && m.GetToken() != ""
	if i := s.findSubscription(channel); i >= 0 && s.subs[i].byServer {
		if mustVerify && s.findPendingSubscribe(channel) < 0 {
			return s.requestDecision(pendingDecision{id: id, channel: channel, subscribe: m, selection: selection}, out)
		}
		if !mustVerify {
			return s.adoptSubscription(i, id, m, selection, rule, out)
		}
	}
	var g grounds
	if s.transient != nil && slices.Contains(s.transient.channels, channel) {
		g = byLogin
	}
	granted := g == byLogin || s.maySubscribe(rule, channel)
	switch {
	case granted && mustVerify:
		granted = false
	case !acceptsToken(rule): // a subscription token has no effect
		m.Token = ""
	}
	if !granted && rule.Subscribe != channelrule.ByApp && m.GetGrant() == "" && m.GetToken() == "" {
		if err := s.explainWithdrawal(rule.Subscribe, s.subscribeGrants(), channel); err != nil {
			return append(out, errorReplyFor(id, err))
		}
		if rule.IsDefault {
			return append(out, s.rejectByDefault(id, channel))
		}
		if s.config.isDialect && rule.Subscribe == channelrule.ByToken {
			return append(out, errorReply(id, 403,
				fmt.Sprintf("subscribing to channel %q is not allowed: %s", channel, TokenRequired), false))
		}
		return append(out, denialReply(rule.Subscribe, id, "subscribing to", channel, "hw.sub"))
	}
	if reply, rejected := s.rejectSubscribe(id, channel, rule); rejected {
		return append(out, reply)
	}
	needsFilter := granted && g != byLogin && s.isFiltered(true, channel)
	if !granted || needsFilter {
		return s.requestDecision(pendingDecision{
			id:        id,
			channel:   channel,
			subscribe: m,
			selection: selection,
			byApp:     rule.Subscribe == channelrule.ByApp,
			permitted: granted,
		}, out)
	}
	started := len(out)
	out = s.startSubscription(id, m, selection, rule, g, out)
	if !acceptsToken(rule) || m.GetToken() == "" && m.GetGrant() == "" {
		return out
	}
	// The token or the grant keeps the subscription if the connection loses its own grant. Its result usually
	// precedes that of the Acquire effect, so that the response has the token's expiry.
	spare := VerifyGrounds{IsSilent: true, Token: m.GetToken(), Grant: m.GetGrant()}
	return slices.Insert(out, started, Effect(s.verifyGrounds(&s.subs[len(s.subs)-1], spare)))
}

// rejectSubscribe checks whether a subscription must be rejected for a reason other than
// missing permissions. If so, it returns the error reply and true.
func (s *Session) rejectSubscribe(id uint32, channel string, rule *Rule) (reply Reply, ok bool) {
	switch {
	case s.findSubscription(channel) >= 0 || s.findPendingSubscribe(channel) >= 0:
		return errorReply(id, 409, AlreadySubscribed, false), true
	case len(s.subs) >= s.config.MaxChannels:
		return errorReply(id, 429,
			fmt.Sprintf("too many subscriptions (limit %d per connection)", s.config.MaxChannels), false), true
	}
	return s.rejectIfDegraded(id, rule)
}

// parseSelection validates the filter and the recovery mode of a subscribe command and
// returns them as a Selection.
func parseSelection(m *clientv1.Subscribe) (w Selection, err error) {
	if how := m.GetRecover(); how != "" && how != latest {
		return w, fmt.Errorf("invalid \"recover\" value %q: must be %q or empty", names.Clip(how), latest)
	}
	w.Latest = m.GetRecover() == latest
	w.Filter, err = tags.Compile(m.GetFilter())
	return w, err
}

// startSubscription starts a subscription that has been authorized.
func (s *Session) startSubscription(
	id uint32,
	m *clientv1.Subscribe,
	selection Selection,
	rule *Rule,
	g grounds,
	out []Effect,
) []Effect {
	channel := m.GetChannel()
	s.attempts++
	s.subs = append(s.subs, subscription{
		channel:     channel,
		attempt:     s.attempts,
		id:          id,
		present:     rule.Presence,
		watch:       rule.Presence && m.GetPresence(),
		grounds:     g,
		wantsAccess: m.GetAccess(),
	})
	if rule.Presence {
		s.keepMemberData(channel, m.GetData())
	}
	return append(out, Acquire{Channel: channel, Attempt: s.attempts, Since: m.GetSince(), Selection: selection})
}

// rejectIfDegraded returns an error reply and true if the node is degraded and the
// channel's rule rejects commands in that state.
func (s *Session) rejectIfDegraded(id uint32, rule *Rule) (reply Reply, ok bool) {
	reason := s.config.degraded()
	if reason == "" || rule.WhenDegraded != channelrule.RefuseDegraded {
		return Reply{}, false
	}
	hasStream := rule.IsHistory() || rule.IsState()
	if reason == DegradedHistory && !hasStream {
		return Reply{}, false
	}
	return errorReply(id, 503,
		"this node is degraded ("+reason+") and the channel is unavailable; try again later", true), true
}

func (s *Session) handleAcquired(e Acquired, out []Effect) []Effect {
	i := s.findAttempt(e.Channel, e.Attempt)
	if i < 0 {
		return out // the client has already unsubscribed, which released the broker subscription
	}
	sub := &s.subs[i]
	if e.Err != nil {
		out = append(out, sub.fail(e.Err), Release{sub.channel})
		s.removeSubscription(i)
		return out
	}
	sub.joined = true
	sub.channel = e.Channel // share the topic's copy of the channel name instead of keeping one copy per subscriber
	out = s.announceAccess(sub, out)
	if sub.byServer {
		out = append(out,
			Join{Channel: e.Channel, Attempt: e.Attempt, ByServer: true, ByLogin: sub.id == 0, Data: e.Data},
			ChangeDone{Ticket: sub.id})
	} else {
		out = append(out, Join{
			Channel:   e.Channel,
			Attempt:   e.Attempt,
			ID:        sub.id,
			Since:     e.Since,
			Selection: e.Selection,
			Watch:     sub.watch,
			Expires:   s.tokenExpiry(sub),
		})
	}
	return sub.enterPresence(s.ClaimsIn(sub.channel), s.takeMemberData(sub.channel), out)
}

// handleJoinFailed removes a client's subscription that failed after the broker
// subscription was acquired.
func (s *Session) handleJoinFailed(e JoinFailed, out []Effect) []Effect {
	out = append(out, errorReplyFor(e.ID, e.Err))
	i := s.findAttempt(e.Channel, e.Attempt)
	if i < 0 {
		return out // the client has already unsubscribed, which released the broker subscription
	}
	out = s.subs[i].leavePresence(append(out, Release{e.Channel}))
	s.removeSubscription(i)
	return out
}

func (s *Session) unsubscribe(id uint32, channel string, out []Effect) []Effect {
	i := s.findSubscription(channel)
	if i < 0 {
		return s.withdrawSubscribe(id, channel, out)
	}
	sub := s.subs[i]
	s.removeSubscription(i)
	if !sub.joined {
		out = append(out, sub.fail(errUnsubscribedEarly))
	}
	return sub.leavePresence(append(out, Leave{Channel: sub.channel, ID: id}, Release{sub.channel}))
}

// mayRead reports whether the client may read the channel's history and presence list. A
// subscribed client may always read them. Any other client needs permission to subscribe,
// which comes from either the channel's rule or the client's token. That permission is not
// enough if a filter could refuse the subscription.
func (s *Session) mayRead(rule *Rule, channel string) bool {
	isPermitted := s.maySubscribe(rule, channel) && !s.isFiltered(true, channel)
	return isPermitted || s.findSubscription(channel) >= 0
}

// rejectRead returns the error reply for a client that mayRead has refused.
func (s *Session) rejectRead(id uint32, action string, rule *Rule, channel string) Effect {
	if s.maySubscribe(rule, channel) {
		return errorReply(id, 403, fmt.Sprintf(
			"%s channel %q requires a subscription, because a filter examines its subscribers", action, channel), false)
	}
	if err := s.explainWithdrawal(rule.Subscribe, s.subscribeGrants(), channel); err != nil {
		return errorReplyFor(id, err)
	}
	return denialReply(rule.Subscribe, id, action, channel, "hw.sub")
}

// WillWatch reports whether the given subscription has requested presence events and has not begun yet.
func (s *Session) WillWatch(channel string, attempt uint32) bool {
	i := s.findAttempt(channel, attempt)
	return i >= 0 && s.subs[i].watch && !s.subs[i].joined
}

// findSubscription returns the index of a channel in s.subs, or -1.
func (s *Session) findSubscription(channel string) int {
	for i := range s.subs {
		if s.subs[i].channel == channel {
			return i
		}
	}
	return -1
}

// findAttempt is like findSubscription, but also returns -1 if the subscription does not
// have the given attempt number.
func (s *Session) findAttempt(channel string, attempt uint32) int {
	i := s.findSubscription(channel)
	if i >= 0 && s.subs[i].attempt != attempt {
		return -1
	}
	return i
}

func (s *Session) removeSubscription(i int) {
	s.takeMemberData(s.subs[i].channel)
	s.setPermit(s.subs[i].channel, Permit{})
	last := len(s.subs) - 1
	s.subs[i] = s.subs[last]
	s.subs[last] = subscription{}
	s.subs = s.subs[:last]
	if last == 0 {
		s.subs = nil
	}
}

// enterPresence adds the session to the channel's members if the channel's rule enables
// presence. If data is nil, a session that is already a member keeps its data.
func (sub *subscription) enterPresence(claims, data []byte, out []Effect) []Effect {
	if sub.present && sub.joined {
		return append(out, EnterPresence{sub.channel, claims, data})
	}
	return out
}

// leavePresence undoes enterPresence.
func (sub *subscription) leavePresence(out []Effect) []Effect {
	if sub.present && sub.joined {
		return append(out, LeavePresence{sub.channel})
	}
	return out
}

// handlePresence handles a presence command. The client must be subscribed to the channel or be
// allowed to subscribe to it.
func (s *Session) handlePresence(id uint32, m *clientv1.GetPresence, out []Effect) []Effect {
	channel := m.GetChannel()
	if err := names.CheckChannel(channel); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	rule, known := s.config.rule(channel)
	switch {
	case !known:
		return append(out, s.rejectUnknownChannel(id, channel))
	case !rule.Presence:
		return append(out, errorReply(id, 403, "presence is not enabled for this channel", false))
	case s.withheld(rule, channel).Presence:
		return append(out, rejectWithheld(id, "presence"))
	case !s.mayRead(rule, channel):
		return append(out, s.rejectRead(id, "reading the presence of", rule, channel))
	case int(s.presenceInFlight) >= max(s.config.MaxRPCInFlight, s.config.MaxChannels):
		// A reconnecting client requests presence for all its channels in one burst.
		return append(out, errorReply(id, 429, "too many presence commands in flight", true))
	}
	s.presenceInFlight++
	return append(out, ReadPresence{ID: id, Channel: channel})
}
