package session

import (
	"fmt"
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/statemap"
)

// maxUpdates limits the number of a connection's updates that are waiting to be stored. It
// exceeds DefaultRateBurst, so a client reaches it only if the store is slow.
const maxUpdates = 256

type (
	// Update stores a client's operations on a state channel. The result is an Updated event.
	Update struct {
		ID     uint32
		Update *clientv1.Update
		User   string
		// CancelOnly is true if the client has no permission to publish. It may then only cancel
		// keys that were created as cancellable.
		CancelOnly bool
		Approved   bool // the publish hook has approved the command
		HasLeft    bool // the connection is open, but is not subscribed to the channel
	}
	// Updated is the result of Update.
	Updated struct {
		ID       uint32
		Channel  string // copied from Update, for tracing
		Position *clientv1.Position
		Numbered bool // the update had a writer
		Err      error
	}
)

// update handles an update command.
func (s *Session) update(m *clientv1.ClientMessage, out []Effect) []Effect {
	id, u := m.Id, m.GetUpdate()
	channel := u.GetChannel()
	if err := names.CheckChannel(channel); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	rule, known := s.config.rule(channel)
	if !known {
		return append(out, s.rejectUnknownChannel(id, channel))
	}
	if !rule.IsState() {
		return append(out, errorReply(id, 400, "\"update\" requires a state channel; use \"publish\", or set \"class: state\" in the channel's rule", false))
	}
	e := Update{ID: id, Update: u, User: s.user}
	e.CancelOnly = rule.Publish != channelrule.ByApp && !s.mayPublish(rule, channel)
	if e.CancelOnly && !s.isCancellation(u) {
		return append(out, s.denyPublish(rule, id, "updating", channel))
	}
	if err := statemap.Validate(u); err != nil {
		return append(out, errorReplyFor(id, err))
	}
	if slices.ContainsFunc(u.Ops, (*clientv1.Operation).GetEphemeral) && s.findSubscription(channel) < 0 && s.findPendingSubscribe(channel) < 0 {
		return append(out, errorReply(id, 400, "an ephemeral key requires a subscription to the channel; subscribe first", false))
	}
	if reply, rejected := s.rejectIfDegraded(id, rule); rejected {
		return append(out, reply)
	}
	if byApp := rule.Publish == channelrule.ByApp; byApp || !e.CancelOnly && s.isFiltered(false, channel) {
		return s.requestDecision(pendingDecision{id: id, channel: channel, command: m, update: u, byApp: byApp, permitted: !byApp}, out)
	}
	return s.writeDirectly(pendingDecision{id: id, channel: channel, command: m, update: u}, e, out)
}

// isCancellation reports whether u only cancels keys of a channel to which the client is
// subscribed. Such an update does not require permission to publish.
func (s *Session) isCancellation(u *clientv1.Update) bool {
	return s.findSubscription(u.GetChannel()) >= 0 && statemap.IsCancellation(u)
}

// applyUpdateDecision executes or rejects an update according to the publish hook's decision.
// If the hook does not approve a cancellation, the client still has the rights of every
// subscriber.
func (s *Session) applyUpdateDecision(q pendingDecision, out []Effect) []Effect {
	denied := q.decision.Err != nil
	mayCancel := s.isCancellation(q.update) || q.wasSubscribed && statemap.IsCancellation(q.update)
	if denied && !mayCancel {
		return append(out, errorReplyFor(q.id, q.decision.Err))
	}
	return s.startUpdate(Update{ID: q.id, Update: q.update, User: s.user, CancelOnly: denied, Approved: !denied}, out)
}

func (s *Session) startUpdate(e Update, out []Effect) []Effect {
	if s.transient == nil {
		s.transient = new(transient)
	}
	if s.transient.updates >= maxUpdates && s.phase == phaseOpen {
		return append(out, errorReply(e.ID, 429, fmt.Sprintf("too many updates are waiting to be stored (limit %d)", maxUpdates), true))
	}
	s.transient.updates++
	channel := e.Update.Channel
	e.HasLeft = s.phase == phaseOpen && s.findSubscription(channel) < 0 && s.findPendingSubscribe(channel) < 0
	return append(out, e)
}

func (s *Session) handleUpdated(e Updated, out []Effect) []Effect {
	if s.transient == nil || s.transient.updates == 0 {
		return out // ignore a duplicate result
	}
	s.transient.updates--
	s.releaseTransient()
	switch {
	case e.Err != nil:
		return append(out, errorReplyFor(e.ID, e.Err))
	case e.ID == 0:
		return out // the client did not request a reply
	}
	return append(out, Reply{&clientv1.ServerMessage{Id: e.ID, Body: &clientv1.ServerMessage_Updated{Updated: &clientv1.Updated{Position: e.Position, Numbered: e.Numbered}}}})
}

// rejectOnState returns the error reply for a command or an option that does not apply to
// state channels.
func rejectOnState(id uint32, what, advice string) Reply {
	return errorReply(id, 400, what+" cannot be used on a state channel; "+advice, false)
}

// WasInvited reports whether the client was invited to move to another node. If such a client
// closes its connection, it may already have opened the next one.
func (s *Session) WasInvited() bool { return s.flags&flagInvited != 0 }
