package session

import (
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/trace"
)

// pendingDecision is a command that is waiting for the backend's authorization, or a write that is waiting to start.
type pendingDecision struct {
	ticket    uint32
	id        uint32 // id of the client's command
	channel   string
	subscribe *clientv1.Subscribe // nil for a write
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

	// These fields are set only for a write.
	command *clientv1.ClientMessage
	// start is the effect that starts the write, or nil once it has been emitted. It is a RequestDecision, unless
	// isDirect is true.
	start         Effect
	isDirect      bool   // the write needs no decision
	wasSubscribed bool   // the client was subscribed to the channel when its connection was closed
	permitUser    string // see Permit.User
}

// requestDecision asks the backend to authorize a command. A client's commands are
// authorized concurrently but executed in their original order, so its publications are
// never reordered.
func (s *Session) requestDecision(q pendingDecision, out []Effect) []Effect {
	if s.phase == phaseOpen && s.hasMaxDecisions() {
		return append(out, errorReply(q.id, 429, "too many commands are waiting for authorization", true))
	}
	s.attempts++
	q.ticket = s.attempts
	request := RequestDecision{ID: q.id, Ticket: q.ticket, Subscribe: q.subscribe != nil, Channel: q.channel, User: s.user, Claims: s.publicClaims(), Path: s.path(), Trace: q.publish.Trace, Data: q.publish.hookData(), Event: q.publish.Event,
		Ops: q.update.GetOps(), Grant: q.subscribe.GetGrant(), Token: q.subscribe.GetToken(), GrantOnly: !q.byApp, Permitted: q.permitted,
		ByLogin: s.isByLogin(), Required: q.publish.Destination == channelrule.ToHook, IsSubscriber: q.isWrite() && s.findSubscription(q.channel) >= 0}
	if q.isWrite() {
		q.start = request
		return s.delayWrite(q, out)
	}
	s.enqueue(q)
	return append(out, request)
}

// maxDecisions allows for a reconnecting client, which subscribes to all its channels in one burst.
func (s *Session) maxDecisions() int { return max(s.config.MaxRPCInFlight, s.config.MaxChannels) }

func (s *Session) hasMaxDecisions() bool {
	n := 0
	for i := range s.pending() {
		if !s.transient.decisions[i].isDirect {
			n++
		}
	}
	return n >= s.maxDecisions()
}

func (s *Session) enqueue(q pendingDecision) {
	if s.transient == nil {
		s.transient = new(transient)
	}
	if q.isWrite() {
		q.permitUser = s.PermitOf(q.channel).User
	}
	s.transient.decisions = append(s.transient.decisions, q)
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

// runDecided requests the decisions of the writes that may start, and executes the commands whose turn has come.
func (s *Session) runDecided(out []Effect) []Effect {
	if s.transient == nil || s.phase < phaseOpen {
		return out
	}
	for i := range s.transient.decisions {
		if q := &s.transient.decisions[i]; q.start != nil && !q.isDirect && s.mayStart(q) {
			out, q.start = append(out, q.start), nil
		}
	}
	for i := s.findRunnable(); i >= 0; i = s.findRunnable() {
		q := s.transient.decisions[i]
		s.transient.decisions = slices.Delete(s.transient.decisions, i, i+1)
		if q.isDirect {
			out = s.startWrite(q.start, out)
		} else {
			out = s.applyDecision(q, out)
		}
	}
	s.releaseTransient()
	return out
}

// findRunnable returns the index of the first pending command that can be executed, or -1. A command with a decision
// waits for all earlier decisions that have been requested. A direct write waits only for those of its channel, and
// a subscribe command does not wait for writes that have not started.
func (s *Session) findRunnable() int {
	queue, isBlocked := s.transient.decisions, false
	for i := range queue {
		switch q := &queue[i]; {
		case q.isDirect:
			if s.mayStart(q) && (q.command.GetRpc() != nil || !hasWriteTo(q.channel, queue[:i])) {
				return i
			}
		case q.withdrawn, q.start != nil:
		case q.decision == nil:
			isBlocked = true
		case !isBlocked:
			return i
		}
	}
	return -1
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
	if s.superseded && !q.isWrite() { // the backend may have stored a write, so the client must not send it again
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
	s.withdraw(i)
	return s.runDecided(out)
}

// withdraw removes a pending command that has been answered. See pendingDecision.withdrawn.
func (s *Session) withdraw(i int) {
	q := &s.transient.decisions[i]
	if q.withdrawn = true; q.decision != nil || q.start != nil {
		s.transient.decisions = slices.Delete(s.transient.decisions, i, i+1)
	}
}

// HasDenial reports whether a command that the backend has denied is waiting for an earlier decision.
func (s *Session) HasDenial() bool {
	return s.transient != nil && slices.ContainsFunc(s.transient.decisions, func(q pendingDecision) bool { return q.decision != nil && q.decision.Err != nil })
}
