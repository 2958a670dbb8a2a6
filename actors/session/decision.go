package session

import (
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/trace"
)

// pendingDecision is a command that is waiting for the backend's authorization.
type pendingDecision struct {
	ticket    uint32
	id        uint32 // id of the client's command
	channel   string
	subscribe *clientv1.Subscribe // nil for a publish or update command
	selection Selection           // set for a subscribe command
	byApp     bool                // true if the backend may authorize the command; false if only a grant can
	permitted bool                // see RequestDecision.Permitted
	publish   Publish
	update    *clientv1.Update // set for an update command
	decision  *Decided         // nil until the backend's decision arrives
	// withdrawn is true if the client's command was answered before the backend's decision
	// arrived. The backend is still processing the request, so the request counts toward
	// the limit on pending decisions until the backend responds.
	withdrawn bool
}

// requestDecision asks the backend to authorize a command. A client's commands are
// authorized concurrently but executed in their original order, so its publications are
// never reordered.
func (s *Session) requestDecision(q pendingDecision, out []Effect) []Effect {
	if s.transient == nil {
		s.transient = new(transient)
	}
	if len(s.transient.decisions) >= max(s.config.MaxRPCInFlight, s.config.MaxChannels) { // a reconnecting client subscribes to all its channels in one burst
		return append(out, errorReply(q.id, 429, "too many commands are waiting for authorization", true))
	}
	s.attempts++
	q.ticket = s.attempts
	s.transient.decisions = append(s.transient.decisions, q)
	return append(out, RequestDecision{ID: q.id, Ticket: q.ticket, Subscribe: q.subscribe != nil, Channel: q.channel, User: s.user, Claims: s.publicClaims(), Path: s.path(), Trace: q.publish.Trace, Data: q.publish.hookData(), Event: q.publish.Event,
		Ops: q.update.GetOps(), Grant: q.subscribe.GetGrant(), Token: q.subscribe.GetToken(), GrantOnly: !q.byApp, Permitted: q.permitted,
		ByLogin: s.isByLogin(), Required: q.publish.Destination == channelrule.ToHook})
}

func (s *Session) isFiltered(subscribe bool, channel string) bool {
	return s.config.IsFiltered != nil && s.config.IsFiltered(subscribe, channel)
}

func (s *Session) handleDecided(e Decided, out []Effect) []Effect {
	if s.transient == nil {
		return out
	}
	i := slices.IndexFunc(s.transient.decisions, func(q pendingDecision) bool { return q.ticket == e.Ticket })
	switch {
	case i < 0:
		return out
	case s.transient.decisions[i].withdrawn:
		s.transient.decisions = slices.Delete(s.transient.decisions, i, i+1)
	case s.transient.decisions[i].decision == nil: // the decision is already set if the backend has unsubscribed the client
		s.transient.decisions[i].decision = &e
	}
	return s.runDecided(out)
}

// runDecided executes, in order, the pending commands that the backend has decided on. It
// stops at the first command that is still waiting for a decision.
func (s *Session) runDecided(out []Effect) []Effect {
	for {
		i := slices.IndexFunc(s.transient.decisions, func(q pendingDecision) bool { return !q.withdrawn })
		if i < 0 || s.transient.decisions[i].decision == nil {
			break
		}
		q := s.transient.decisions[i]
		s.transient.decisions = slices.Delete(s.transient.decisions, i, i+1)
		out = s.applyDecision(q, out)
	}
	s.releaseTransient()
	return out
}

// releaseTransient frees s.transient if it no longer holds any state.
func (s *Session) releaseTransient() {
	if len(s.transient.decisions)+len(s.transient.channels)+len(s.transient.memberData)+s.transient.updates == 0 {
		s.transient = nil
	}
}

// applyDecision executes or rejects a command according to the backend's decision. It
// repeats the checks whose results may have changed in the meantime, such as the limit on
// subscriptions per connection.
func (s *Session) applyDecision(q pendingDecision, out []Effect) []Effect {
	if s.superseded {
		return append(out, rejectSuperseded(q.id))
	}
	if q.update != nil {
		return s.applyUpdateDecision(q, out)
	}
	if q.decision.Err != nil {
		return append(out, errorReplyFor(q.id, q.decision.Err))
	}
	if q.subscribe == nil {
		if rule, known := s.config.rule(q.channel); q.decision.SkipsHistory && known && rule.IsHistory() && q.publish.Destination == channelrule.ToChannel {
			return append(out, errorReply(q.id, 403, `the backend has set "skip_history", which is not supported on a channel with history`, false))
		}
		if data := q.decision.Data; data != nil {
			q.publish.setData(data)
		}
		if q.decision.Tags != nil {
			q.publish.Tags = q.decision.Tags
		}
		if q.publish.Destination == channelrule.ToChannel { // neither a filter nor the hook can redact the free text in tracestate
			parent, _ := trace.Split(q.publish.Trace)
			q.publish.Trace = trace.Join(parent, "")
		}
		q.publish.Approved = true
		return append(out, q.publish)
	}
	rule, known := s.config.rule(q.channel)
	if !known {
		return append(out, s.rejectUnknownChannel(q.id, q.channel))
	}
	if groundsOf(q) == 0 && !s.maySubscribe(rule, q.channel) { // the connection has a new token
		return append(out, errorReplyFor(q.id, errGrantEnded))
	}
	if p := q.decision.Permit; p != nil {
		return s.subscribeWithPermit(q, *p, rule, out)
	}
	if reply, rejected := s.rejectSubscribe(q.id, q.channel, rule); rejected {
		return append(out, reply)
	}
	out = s.setEnd(q.channel, q.decision.Expires, out)
	return s.startSubscription(q.id, q.subscribe, q.selection, rule, groundsOf(q), out)
}

// findPendingSubscribe returns the index of the pending subscribe command for a channel, or
// -1.
func (s *Session) findPendingSubscribe(channel string) int {
	if s.transient == nil {
		return -1
	}
	return slices.IndexFunc(s.transient.decisions, func(q pendingDecision) bool { return q.subscribe != nil && q.channel == channel && !q.withdrawn })
}

// withdrawSubscribe handles an unsubscribe command for a channel whose subscribe command is
// still waiting for the backend's decision.
func (s *Session) withdrawSubscribe(id uint32, channel string, out []Effect) []Effect {
	i := s.findPendingSubscribe(channel)
	if i < 0 {
		return append(out, errorReply(id, 404, "not subscribed to this channel", false))
	}
	out = append(out, errorReply(s.transient.decisions[i].id, 409, UnsubscribedEarly, false),
		Reply{&clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: &clientv1.Unsubscribed{Channel: channel}}}})
	if s.transient.decisions[i].withdrawn = true; s.transient.decisions[i].decision != nil {
		s.transient.decisions = slices.Delete(s.transient.decisions, i, i+1)
	}
	return s.runDecided(out)
}

// HasDenial reports whether a command that the backend has denied is waiting for an earlier decision.
func (s *Session) HasDenial() bool {
	return s.transient != nil && slices.ContainsFunc(s.transient.decisions, func(q pendingDecision) bool { return q.decision != nil && q.decision.Err != nil })
}
