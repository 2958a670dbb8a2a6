package session

import (
	"errors"
	"fmt"
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// phase is a stage in the life of a session. A session never returns to an earlier phase.
type phase uint8

const (
	phaseNew       phase = iota // waiting for the connect command
	phaseVerifying              // verifying the token or opening the session; commands are queued
	phaseOpen
	phaseClosing // a close frame is queued; waiting for the socket to close
	phaseEnded
)

// flags packs Boolean fields into one byte, which keeps a connection within its size class.
type flags uint8

const (
	flagInvited            flags = 1 << iota // the client was invited to move to another node but may stay
	flagRestricted                           // see SetRestricted
	flagByLogin                              // the connect hook approved this connection
	flagAccessEnded                          // a permission may have ended while a request was in flight
	flagFollows                              // an earlier connection of the session may have unfinished writes
	flagAwaitsPredecessors                   // an AwaitPredecessors effect is outstanding
	flagPaused                               // see SetPaused
	flagCanceled                             // see HasCanceledWrites
)

func (f *flags) set(flag flags, on bool) {
	if *f &^= flag; on {
		*f |= flag
	}
}

// Session is the protocol state machine for one connection. It is not safe for concurrent
// use. Only the connection's actor calls it.
type Session struct {
	config *Settings // shared between sessions

	phase            phase
	refreshing       bool       // a token refresh is in progress
	closeCause       cause.Code // set on entering phaseClosing
	attempts         uint32     // counter that numbers subscription attempts and authorization requests
	strikes          uint32     // penalty points for exceeding the rate limit; see rejectOverRate
	inFlight         uint16     // number of outstanding RPC and history requests
	presenceInFlight uint16     // number of outstanding presence requests

	moving     bool // the client must move to another node
	flags      flags
	superseded bool      // the client has moved to a newer connection, so this one only completes work in progress
	usesSDK    bool      // see UsesSDK; not in flags, because other goroutines read it
	warnedAt   uint16    // when the client got its first 429 error since it last paused, from steadySeconds; 0 if never
	group      uint16    // see Handshake.Group
	setup      allowance // rate limit for subscription-related commands
	stateTime  uint32    // when the current state was entered; see SwapStateTime

	user      string
	claims    *claims // nil if the session has neither token claims nor a URL path suffix
	subs      []subscription
	transient *transient // nil when unused, to keep idle sessions small

	messages, bytes bucket
}

// claims holds the token's permissions, along with other values that most sessions do not
// have.
type claims struct {
	subscribe, publish []string       // channel patterns that the token grants
	public             []byte         // JSON object with the claims that other clients may see
	path               string         // copied from Handshake.Path
	permits            *channelPermit // the permits of the subscriptions that have one
	credential         Credential     // the source of the patterns
	withdrawals        Withdrawals    // may be nil
}

// Handshake holds the information from the client's HTTP request.
type Handshake struct {
	Token  string            // token from the Authorization header, if any
	Remote string            // the client's address; empty if unknown
	Header map[string]string // the request headers to pass to the backend, or nil
	Path   string            // the request path if it has a suffix after the tenant, otherwise empty
	Raw    *RawHandshake     // set only on a raw path
	Group  uint16            // the client's group in ports.RTTMeter; set by package actors
	// AcceptedAt is when the node accepted the client's socket. It is zero if that is unknown.
	AcceptedAt time.Time
}

// New returns a session that is waiting for its connect command.
func New(config *Settings, h Handshake) Session {
	return Session{config: config.forPath(h.Path), group: h.Group, transient: &transient{handshake: h}}
}

// Step processes one event, appends the resulting effects to out, and returns the extended
// slice.
func (s *Session) Step(e Event, out []Effect) []Effect {
	if e, ok := e.(SocketClosed); ok && s.phase != phaseEnded {
		return s.end(e, out)
	}
	if e, ok := e.(Imported); ok && s.phase != phaseEnded {
		return s.continueImported(e, out)
	}
	if s.phase >= phaseClosing {
		out = append(out, withoutReplies(s.continueWrites(e, nil))...)
		if ticket, ok := TicketOf(e); ok {
			out = append(out, ChangeDone{ticket, ErrSessionGone})
		}
		return out
	}
	switch e := e.(type) {
	case Received:
		return s.receive(e, out)
	case Terminate:
		return s.terminate(e, out)
	case RulesChanged:
		return s.reviewSubscriptions(e, out)
	case Issued:
		return s.runIssued(e, out)
	case PingFrame:
		if s.spendBytes(e.Now, len(e.Payload)) && s.spendMessage(e.Now) {
			return append(out, Pong{e.Payload})
		}
		return s.rejectOverRate(e.Now, 0, out)
	case PongFrame:
		if s.spendMessage(e.Now) {
			return out
		}
		return s.rejectOverRate(e.Now, 0, out)
	case Verified:
		return s.handleVerified(e, out)
	case Reserved:
		return s.handleReserved(e, out)
	case Accepted:
		return s.handleAccepted(e, out)
	case Opened:
		return s.handleOpened(e, out)
	case Acquired:
		return s.handleAcquired(e, out)
	case JoinFailed:
		return s.handleJoinFailed(e, out)
	case HistoryRead:
		return s.handleHistoryRead(e, out)
	case Decided, Updated, PredecessorsDone, Unpaused:
		return s.continueWrites(e, out)
	case GroundsVerified:
		return s.handleGroundsVerified(e, out)
	case HookAnswered:
		return s.handleHookAnswered(e, out)
	case ReviewDue:
		return s.handleReviewDue(e, out)
	case Published:
		return s.handlePublished(e, out)
	case Responded:
		return s.handleResponded(e, out)
	case PresenceRead:
		s.presenceInFlight -= min(s.presenceInFlight, 1)
		return out
	case ServerSubscribe:
		return s.serverSubscribe(e, out)
	case ServerUnsubscribe:
		return s.serverUnsubscribe(e, s.cancelWritesTo(e.Channel, out))
	case ServerRefresh:
		return s.serverRefresh(e, out)
	case Move:
		return s.forwardMove(e, out)
	case Fenced:
		return s.handleFenced(out)
	case Disconnect:
		return s.disconnect(e, out)
	}
	panic(fmt.Sprintf("session: unknown event %T", e))
}

// receive executes the commands in a frame. If the frame exceeds the byte rate limit, all
// its commands are rejected. An empty frame counts as one command, so that a client cannot
// use empty frames to bypass the message rate limit.
func (s *Session) receive(e Received, out []Effect) []Effect {
	paid := s.spendBytes(e.Now, e.Bytes)
	if len(e.Messages) == 0 && !(paid && s.spendMessage(e.Now)) {
		return s.rejectOverRate(e.Now, 0, out)
	}
	for _, m := range e.Messages {
		switch {
		case !paid || !s.spendSetup(e.Now, m) && !s.spendMessage(e.Now):
			out = s.rejectOverRate(e.Now, m.Id, out)
		case e.Invalid[m] != nil:
			out = s.rejectInvalid(m.Id, e.Invalid[m], out)
		default:
			out = s.runOrRefuse(m, e.Refusal, out)
		}
		if s.phase == phaseClosing {
			return out
		}
	}
	return out
}

// rejectInvalid fails a malformed command. It closes the connection only if no valid
// connect command has been received yet.
func (s *Session) rejectInvalid(id uint32, reason error, out []Effect) []Effect {
	out = append(out, errorReply(id, 400, reason.Error(), false))
	if s.phase == phaseNew {
		return s.close(cause.BadRequest, 0, out)
	}
	return out
}

// runOrRefuse runs a command, unless there is a refusal and the command needs the user's access.
func (s *Session) runOrRefuse(m *clientv1.ClientMessage, refusal error, out []Effect) []Effect {
	if refusal != nil && m.GetPing() == nil && m.GetUnsubscribe() == nil && m.GetStream() == nil {
		return append(out, errorReplyFor(m.Id, refusal))
	}
	return s.runCommand(m, out)
}

func (s *Session) runCommand(m *clientv1.ClientMessage, out []Effect) []Effect {
	if m.GetConnect() != nil {
		return s.connect(m, out)
	}
	switch {
	case s.phase == phaseNew:
		return s.close(cause.BadRequest, 0, append(out, errorReply(m.Id, 400, "the first command must be \"connect\"", false)))
	case s.awaitsLogin():
		if !allowedBeforeLogin(m) {
			return append(out, errorReplyFor(m.Id, ErrUnauthenticated))
		}
	case s.phase == phaseVerifying:
		if len(s.transient.queued) == maxQueued {
			return append(out, errorReply(m.Id, 429, "too many commands were sent before the connection was established", true))
		}
		s.transient.queued = append(s.transient.queued, m)
		return out
	}
	if s.superseded && m.GetPing() == nil && m.GetStream() == nil {
		return append(out, rejectSuperseded(m.Id))
	}
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Subscribe:
		return s.subscribe(m.Id, body.Subscribe, out)
	case *clientv1.ClientMessage_Unsubscribe:
		return s.unsubscribe(m.Id, body.Unsubscribe.GetChannel(), out)
	case *clientv1.ClientMessage_Publish:
		return s.publish(m, out)
	case *clientv1.ClientMessage_Update:
		return s.update(m, out)
	case *clientv1.ClientMessage_Rpc:
		return s.handleRPC(m, out)
	case *clientv1.ClientMessage_Stream:
		return append(out, ControlStream{ID: m.Id, Messages: body.Stream.GetMessages(), End: body.Stream.GetEnd()})
	case *clientv1.ClientMessage_History:
		return s.handleHistory(m.Id, body.History, out)
	case *clientv1.ClientMessage_Refresh:
		if body.Refresh.GetChannel() != "" {
			return s.renewSubscription(m.Id, body.Refresh, out)
		}
		return s.refresh(m.Id, body.Refresh.GetToken(), out)
	case *clientv1.ClientMessage_Presence:
		return s.handlePresence(m.Id, body.Presence, out)
	case *clientv1.ClientMessage_Member:
		return s.setMember(m.Id, body.Member, out)
	case *clientv1.ClientMessage_Ping:
		return append(out, Reply{&clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_Pong{Pong: &clientv1.Pong{}}}})
	}
	return append(out, errorReply(m.Id, 400, "unknown command", false))
}

// rejectSuperseded rejects a command on a connection whose session has moved to a newer
// connection. Unlike a 409 error from a service, this error is temporary. The command was
// not executed, so the client resends it on the newer connection.
func rejectSuperseded(id uint32) Reply {
	return errorReply(id, 409, "this session has moved to a newer connection", true)
}

// forwardMove asks the client to move to another node, replacing any earlier move request.
// It does nothing if the session is not open.
func (s *Session) forwardMove(e Move, out []Effect) []Effect {
	if s.phase != phaseOpen || s.superseded {
		return out
	}
	out = append(out, Reply{&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Move{Move: e.Move}}})
	if e.Stay {
		s.flags.set(flagInvited, true)
		return out
	}
	s.moving = true
	return append(out, AwaitMove{Within: time.Duration(e.Move.GetWithinMs()) * time.Millisecond, URL: e.Move.GetUrl(), Move: e.Move})
}

// InviteGracePeriod is how long a connection keeps delivering publications after its client
// has accepted an invitation to move to another node.
const InviteGracePeriod = 10 * time.Second

// handleFenced handles a takeover by a newer connection. If the client is moving, the old
// connection stays open, because the newer connection may not have subscribed yet. The old
// connection keeps delivering publications until the client closes it or its deadline
// passes. If the client is not moving, the old connection is closed.
func (s *Session) handleFenced(out []Effect) []Effect {
	if s.WasInvited() && !s.moving {
		s.moving = true
		out = append(out, AwaitMove{Within: InviteGracePeriod})
	}
	if s.moving {
		s.superseded = true
		return s.runDecided(out) // see isPaused
	}
	return s.close(cause.Replaced, 0, out)
}

func (s *Session) close(code cause.Code, retryAfter time.Duration, out []Effect) []Effect {
	return s.disconnect(Disconnect{Code: code, RetryAfter: retryAfter}, out)
}

func (s *Session) disconnect(e Disconnect, out []Effect) []Effect {
	s.phase, s.closeCause = phaseClosing, e.Code
	if e.IsRemoval() {
		s.CancelWrites()
	}
	return append(s.keepOnlyWrites(out), Close{Code: e.Code, RetryAfter: e.RetryAfter, URL: e.URL})
}

func (s *Session) end(e SocketClosed, out []Effect) []Effect {
	code, end, clientCode := e.Code, e.End, uint16(0)
	if !isStandardEnd(code) {
		code, clientCode = cause.ClientClosed, uint16(code)
	}
	if code != cause.PeerLost {
		end = cause.EndClose
	}
	switch {
	case s.phase == phaseClosing:
		code, clientCode = s.closeCause, 0 // the client has only echoed the node's close frame
		end = code.ClosedBy(end)
	case s.moving: // for a moving client, it does not matter which side closed the socket first
		code = cause.Moved
	}
	s.phase, s.closeCause = phaseEnded, code
	out = s.runLastWrites(e.Writes, s.keepOnlyWrites(out))
	channels := make([]string, len(s.subs))
	var present []string
	for i, sub := range s.subs {
		channels[i] = sub.channel
		if sub.byServer && !sub.joined {
			out = append(out, sub.fail(ErrSessionGone))
		}
		if sub.present && sub.joined {
			present = append(present, sub.channel)
		}
	}
	s.subs, s.claims = nil, nil
	return append(out, Ended{
		Code:       code,
		ClientCode: clientCode,
		End:        end,
		Socket:     e.Socket,
		Channels:   channels,
		Present:    present,
	})
}

// isStandardEnd reports whether a client's close code is also the cause. Every other code belongs to the
// client's own protocol or describes the client's own trouble, even if one of hawser's causes has that number.
func isStandardEnd(code cause.Code) bool {
	return code == cause.ClientClosed || code == cause.ClientGone || code == cause.NoStatus || code == cause.PeerLost
}

// Abort ends the session without emitting effects. It is called when the actor has
// panicked. It returns the close cause that was already sent to the client, or
// cause.Internal if there was none.
func (s *Session) Abort() cause.Code {
	if s.phase != phaseClosing {
		s.closeCause = cause.Internal
	}
	s.phase = phaseEnded
	s.CancelWrites()
	return s.closeCause
}

func errorReply(id, code uint32, message string, temporary bool) Reply {
	return Reply{ErrorMessage(id, code, message, temporary)}
}

func errorReplyFor(id uint32, err error) Reply { return Reply{ErrorMessageFor(id, err)} }

// ErrorMessage returns an error reply to the command with the given id.
func ErrorMessage(id, code uint32, message string, temporary bool) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Error{
		Error: &clientv1.Error{Code: code, Message: message, Temporary: temporary}}}
}

// ErrorMessageFor returns the error reply for err. If err is not a StatusError, the reply
// is a generic error 500, because internal error text must not reach clients.
func ErrorMessageFor(id uint32, err error) *clientv1.ServerMessage {
	var status StatusError
	if errors.As(err, &status) {
		code, message, temporary := status.Status()
		return ErrorMessage(id, code, message, temporary)
	}
	return ErrorMessage(id, 500, "internal error", true)
}
