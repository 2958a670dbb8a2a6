package session

import (
	"slices"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// This file decides when a write starts, and keeps it alive after its connection has closed. A write is a publish
// command, an update or a unary RPC. A write that cannot start yet waits in transient.decisions.

// maxUnstarted limits the writes that wait for something other than their own decision. It exceeds
// DefaultRateBurst by what a client may send during a wait of several seconds.
const maxUnstarted = 1024

type (
	// AwaitPredecessors waits until the session's earlier connections have finished their publications and
	// updates. The result is a PredecessorsDone event.
	AwaitPredecessors struct{}
	// PredecessorsDone is the result of AwaitPredecessors.
	PredecessorsDone struct{}
	// Unpaused starts the writes that SetPaused has delayed.
	Unpaused struct{}
)

func (AwaitPredecessors) Awaits() Result   { return Result{} }
func (PredecessorsDone) Completes() Result { return Result{} }
func (Unpaused) Completes() Result         { return Result{} }

// IsRemoval reports whether e removes the user, which is the only kind of close that cancels writes.
func (e Disconnect) IsRemoval() bool {
	switch e.Code {
	case cause.Kicked, cause.Forbidden, cause.TokenExpired, cause.TenantRemoved, cause.TenantSuspended:
		return !e.KeepsWrites
	}
	return false
}

// SetPaused sets whether new writes must stay away from the backend, because a handover is about to begin.
// Export passes such writes on as commands.
func (s *Session) SetPaused(paused bool) { s.flags.set(flagPaused, paused) }

// isPaused is false for a connection that has lost its session, because no new process would execute its commands.
func (s *Session) isPaused() bool { return s.flags&flagPaused != 0 && s.IsOpen() }

// HasCanceledWrites reports whether the connection may no longer write anything.
func (s *Session) HasCanceledWrites() bool { return s.flags&flagCanceled != 0 }

// PendingWrites returns the number of writes that wait in the session, and the total size of their data.
func (s *Session) PendingWrites() (writes, bytes int) {
	for _, q := range s.pending() {
		if q.isWrite() {
			writes, bytes = writes+1, bytes+q.dataBytes()
		}
	}
	return writes, bytes
}

// AwaitsBackend reports whether a write is waiting for its decision, or for the session's earlier connections.
func (s *Session) AwaitsBackend() bool {
	return slices.ContainsFunc(s.pending(), func(q pendingDecision) bool {
		return q.isWrite() && (q.start == nil || s.flags&flagAwaitsPredecessors != 0)
	})
}

// PermitUsers returns the users as whom permits make the pending writes appear.
func (s *Session) PermitUsers() (users []string) {
	for _, q := range s.pending() {
		if q.isWrite() && q.permitUser != "" && !slices.Contains(users, q.permitUser) {
			users = append(users, q.permitUser)
		}
	}
	return users
}

func (s *Session) pending() []pendingDecision {
	if s.transient == nil {
		return nil
	}
	return s.transient.decisions
}

func (q *pendingDecision) isWrite() bool { return q.subscribe == nil && !q.withdrawn }

func (q *pendingDecision) dataBytes() int {
	bytes := len(q.publish.Data) + len(q.command.GetRpc().GetData())
	for _, op := range q.update.GetOps() {
		bytes += len(op.Key) + len(op.Data) + len(op.Text)
	}
	return bytes
}

// writeDirectly executes a publication or an update that needs no decision, unless it would overtake an earlier
// write to its channel. That write may be waiting under an earlier rule, or on an earlier connection.
func (s *Session) writeDirectly(q pendingDecision, effect Effect, out []Effect) []Effect {
	if s.flags&flagFollows == 0 && !hasWriteTo(q.channel, s.pending()) {
		return s.startWrite(effect, out)
	}
	q.start, q.isDirect = effect, true
	return s.delayWrite(q, out)
}

func hasWriteTo(channel string, queue []pendingDecision) bool {
	return slices.ContainsFunc(queue, func(q pendingDecision) bool { return q.isWrite() && q.channel == channel })
}

// startWrite emits the effect of a write that needs no decision.
func (s *Session) startWrite(effect Effect, out []Effect) []Effect {
	switch e := effect.(type) {
	case Update:
		return s.startUpdate(e, out)
	case Request:
		s.inFlight++
	}
	return append(out, effect)
}

// delayWrite queues a write whose start field is set.
func (s *Session) delayWrite(q pendingDecision, out []Effect) []Effect {
	if s.phase == phaseOpen && len(s.pending()) >= maxUnstarted+s.maxDecisions() {
		return append(out, errorReply(q.id, 429, "too many commands are waiting for earlier writes", true))
	}
	s.enqueue(q)
	mustAsk := s.flags&(flagFollows|flagAwaitsPredecessors) == flagFollows && q.command.GetRpc() == nil
	if mustAsk {
		s.flags.set(flagAwaitsPredecessors, true)
		out = append(out, AwaitPredecessors{})
	}
	return s.runDecided(out)
}

// mayStart reports whether the session's state allows a queued write to start. RPCs have no order, and
// direct writes are quick enough to finish during the handover itself.
func (s *Session) mayStart(q *pendingDecision) bool {
	if q.command.GetRpc() != nil {
		return !s.isPaused()
	}
	return s.flags&flagFollows == 0 && (q.isDirect || !s.isPaused())
}

// continueWrites handles the events that concern writes in every phase. It ignores all others.
func (s *Session) continueWrites(e Event, out []Effect) []Effect {
	switch e := e.(type) {
	case Decided:
		return s.handleDecided(e, out)
	case Updated:
		return s.handleUpdated(e, out)
	case PredecessorsDone:
		s.flags.set(flagFollows|flagAwaitsPredecessors, false)
		return s.runDecided(out)
	case Unpaused:
		return s.runDecided(out)
	case ServerUnsubscribe:
		return s.cancelWritesTo(e.Channel, out)
	case Disconnect:
		if e.IsRemoval() {
			s.CancelWrites()
		}
	}
	return out
}

// CancelWrites discards the pending writes of a connection that has been closed.
func (s *Session) CancelWrites() {
	s.flags.set(flagCanceled, true)
	s.transient = nil
}

// cancelWritesTo fails the pending writes to a channel from which the backend has removed the client.
func (s *Session) cancelWritesTo(channel string, out []Effect) []Effect {
	if !hasWriteTo(channel, s.pending()) {
		return out
	}
	for i := len(s.transient.decisions) - 1; i >= 0; i-- {
		if q := &s.transient.decisions[i]; q.isWrite() && q.channel == channel {
			out = append(out, errorReplyFor(q.id, errUnsubscribedByServer))
			s.withdraw(i)
		}
	}
	return s.runDecided(out)
}

// keepOnlyWrites discards the transient state of a connection that has just been closed, apart from its writes.
// Those that were waiting behind a subscribe command or for a handover continue.
func (s *Session) keepOnlyWrites(out []Effect) []Effect {
	writes := slices.DeleteFunc(s.pending(), func(q pendingDecision) bool { return !q.isWrite() })
	if s.transient = nil; len(writes) == 0 {
		return out
	}
	for i := range writes {
		writes[i].wasSubscribed = s.findSubscription(writes[i].channel) >= 0
	}
	s.transient = &transient{decisions: writes}
	return append(out, withoutReplies(s.runDecided(nil))...)
}

// runLastWrites accepts SocketClosed.Writes. The limits on commands in flight do not apply, because the client
// cannot be told to try again.
func (s *Session) runLastWrites(writes []*clientv1.ClientMessage, out []Effect) []Effect {
	if s.superseded || s.HasCanceledWrites() {
		return out
	}
	for _, m := range writes {
		switch {
		case m.GetPublish() != nil:
			out = append(out, withoutReplies(s.publish(m, nil))...)
		case m.GetRpc() != nil:
			out = append(out, withoutReplies(s.handleRPC(m, nil))...)
		}
	}
	return out
}

func withoutReplies(effects []Effect) []Effect {
	return slices.DeleteFunc(effects, func(effect Effect) bool {
		_, isReply := effect.(Reply)
		return isReply
	})
}
