package session

import (
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/status"
	"hawser/proto/support/steady"
	"hawser/proto/trace"
)

// ErrInterrupted fails a command that was still running when the node handed over to a new
// process, and that is not safe to repeat.
var ErrInterrupted = status.Temporary(status.Unavailable,
	"the node was upgraded while the command was running; the command may or may not have taken effect")

// IsWaiting reports whether the session is waiting for the node to open it, or for the backend
// to authorize a command.
func (s *Session) IsWaiting() bool {
	awaitsOpen := s.phase == phaseVerifying && !s.awaitsLogin()
	awaitsDecision := slices.ContainsFunc(s.pending(), func(q pendingDecision) bool { return q.start == nil })
	return awaitsOpen || awaitsDecision
}

// LoginEpoch returns Open.Epoch if the client must still log in by RPC. Otherwise ok is false.
func (s *Session) LoginEpoch() (epoch uint64, ok bool) {
	if !s.awaitsLogin() {
		return 0, false
	}
	return s.transient.login.reserved.Open.Epoch, true
}

// Export returns the session's state for Import in a new process. It does not change the session.
// The argument lists the effects whose results have not arrived. A session that is being opened
// is exported as if its connect command had just arrived.
//
// A subscription that has been joined is returned without a stage. The caller must fill in its
// stage, position and selection, which the session does not store.
func (s *Session) Export(outstanding []Effect, now time.Time) *carriedv1.Session {
	state := &carriedv1.Session{Path: s.path(), MessagesFullUnixNs: s.messages.fullAt, BytesFullUnixNs: s.bytes.fullAt,
		SetupFull: uint32(s.setup), Strikes: s.strikes, WarnedAt: uint32(s.warnedAt)}
	shiftLimits(state, steady.Offset(now))
	switch {
	case s.awaitsLogin():
		state.Phase = carriedv1.Session_PHASE_LOGIN
		state.Handshake = s.transient.handshake.Export()
		state.Reservation = s.exportReservation(now)
	case s.phase < phaseOpen:
		state.Phase = carriedv1.Session_PHASE_NEW
		state.Handshake = s.transient.handshake.Export()
		state.Commands = s.connectCommands(outstanding)
		return state
	case s.phase == phaseOpen:
		state.Phase = carriedv1.Session_PHASE_OPEN
	default:
		state.Phase, state.CloseCause, outstanding = carriedv1.Session_PHASE_CLOSING, uint32(s.closeCause), nil
	}
	state.User = s.user
	state.Subscribe = s.subscribeGrants()
	state.Publish = s.publishGrants()
	state.PublicClaims = s.publicClaims()
	state.Credential = s.exportCredential()
	state.ByLogin, state.Moving, state.Invited, state.Superseded = s.isByLogin(), s.moving, s.WasInvited(), s.superseded
	state.UsesSdk = s.usesSDK
	for i := range s.subs {
		if sub := s.exportSubscription(&s.subs[i], outstanding); sub != nil {
			state.Subscriptions = append(state.Subscriptions, sub)
		}
	}
	s.exportDecisions(state)
	for _, effect := range outstanding {
		effect.(awaited).carry(state) // only these effects have a Result
	}
	return state
}

// Export returns the handshake in the format of a handover.
func (h Handshake) Export() *carriedv1.Handshake {
	state := &carriedv1.Handshake{Token: h.Token, Remote: h.Remote, Header: h.Header, Path: h.Path}
	if h.Raw != nil {
		state.Query, state.Subprotocols = h.Raw.Query, h.Raw.Subprotocols
	}
	return state
}

func (s *Session) exportReservation(now time.Time) *carriedv1.Reservation {
	r := s.transient.login.reserved
	return &carriedv1.Reservation{
		Resumed:       r.Resumed,
		From:          r.From,
		ClientName:    r.Open.ClientName,
		ClientVersion: r.Open.ClientVersion,
		Trace:         r.Open.Trace,
		ExpiresUnixMs: unixMillis(steady.Rebase(r.Open.Expires, now)),
		Channels:      s.transient.channels,
	}
}

// connectCommands returns the unanswered connect command and the commands that followed it.
func (s *Session) connectCommands(outstanding []Effect) []*clientv1.ClientMessage {
	if s.phase == phaseNew {
		return nil
	}
	connect := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Connect{Connect: s.transient.connect}}
	connect.Traceparent, connect.Tracestate = trace.Split(s.transient.trace)
	for _, effect := range outstanding {
		if e, ok := effect.(Authenticate); ok {
			connect.Id = e.ID
		}
	}
	return append([]*clientv1.ClientMessage{connect}, s.transient.queued...)
}

// exportSubscription returns nil for a subscription that will never start, because the
// connection is closing.
func (s *Session) exportSubscription(sub *subscription, outstanding []Effect) *carriedv1.Subscription {
	state := &carriedv1.Subscription{
		Channel:     sub.channel,
		Present:     sub.present,
		Watch:       sub.watch,
		ByServer:    sub.byServer,
		ByToken:     sub.grounds&byToken != 0,
		Grounds:     new(uint32(sub.grounds)),
		EndsUnixMs:  s.PermitOf(sub.channel).EndsMs,
		WantsAccess: sub.wantsAccess,
	}
	if p := s.PermitOf(sub.channel); p.User != "" || p.Claims != nil || p.Data != nil || p.Publish {
		state.Permit = &carriedv1.Permit{User: p.User, Claims: p.Claims, Data: p.Data, Publish: p.Publish}
	}
	if sub.joined {
		return state
	}
	i := slices.IndexFunc(outstanding, func(effect Effect) bool {
		e, ok := effect.(Acquire)
		return ok && e.Attempt == sub.attempt
	})
	if i < 0 {
		return nil
	}
	e := outstanding[i].(Acquire)
	state.Stage, state.Id, state.Since = carriedv1.Subscription_STAGE_ACQUIRING, sub.id, e.Since
	state.Filter, state.Latest = e.Selection.Filter.Conditions(), e.Selection.Latest
	if s.transient != nil {
		state.MemberData = s.transient.memberData[sub.channel]
	}
	return state
}

// exportDecisions adds the commands that are waiting for authorization. A subscribe command is
// authorized again. A write is passed on only if it has not started, because the hook may already have acted on it.
func (s *Session) exportDecisions(state *carriedv1.Session) {
	if s.transient == nil {
		return
	}
	for _, q := range s.transient.decisions {
		switch {
		case q.withdrawn:
		case q.start != nil:
			state.Commands = append(state.Commands, q.command)
		case q.decision != nil && q.decision.Err != nil && q.update == nil:
			addFailure(state, q.id, q.decision.Err)
		case q.subscribe != nil:
			state.Commands = append(state.Commands, &clientv1.ClientMessage{
				Id:   q.id,
				Body: &clientv1.ClientMessage_Subscribe{Subscribe: q.subscribe},
			})
		default:
			addFailure(state, q.id, ErrInterrupted)
		}
	}
}

// addFailure adds an error response, unless the client did not request a response.
func addFailure(state *carriedv1.Session, id uint32, err error) {
	if id != 0 {
		state.Failures = append(state.Failures, ErrorMessageFor(id, err))
	}
}

// unixMillis returns 0 for the zero time.
func unixMillis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}
