package session

import (
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

// These events and effects implement login by RPC. The client must receive the "connected"
// message before it can send the RPC. However, the session must stay invisible to everyone
// else until a service has authenticated it. Extra steps are therefore inserted between
// Open and Opened:
//
//	Open → Reserved → Challenge … Request → Accepted → Register → Opened → CompleteLogin
//
// The session remains in phaseVerifying until Opened.
type (
	// Reserved is the result of Open if a gRPC service must first authenticate the
	// connection. It holds the values for the "connected" message.
	Reserved struct {
		Open                 Open
		Session, ResumeToken string
		Resumed              bool
		From                 string // the node that issued the client's resume token
		ExpiresIn            time.Duration
	}
	// Accepted carries a successful response from an authenticating service.
	Accepted struct {
		Response Responded
		User     string // empty if the service returned no user id
	}
	// Challenge sends the "connected" message to a client that has not logged in yet.
	Challenge struct{ Message *clientv1.ServerMessage }
	// Register finishes opening the session, using the user id that the authenticating
	// service returned. The result is an Opened event.
	Register struct {
		Open    Open
		Resumed bool
		From    string
	}
	// CompleteLogin finishes a login by RPC. From then on, the client may receive
	// unsolicited messages.
	CompleteLogin struct{}
)

func (Challenge) Awaits() Result     { return Result{} }
func (Register) Awaits() Result      { return Result{} }
func (CompleteLogin) Awaits() Result { return Result{} }

// ErrUnauthenticated rejects a command from a client that has not logged in yet. SDKs
// resubscribe immediately after reconnecting, so the error is marked temporary to make the
// SDKs retry.
var ErrUnauthenticated = status.Temporary(status.Unauthorized, "not authenticated: call the authentication method first")

// login holds the state of a login by RPC, from the Reserved event until the Opened event.
type login struct {
	reserved Reserved
	accepted bool
	response []Effect // the RPC response, held back until the session is open
}

// awaitsLogin reports whether the client has connected but no service has authenticated it
// yet.
func (s *Session) awaitsLogin() bool {
	return s.phase == phaseVerifying && s.transient.login != nil && !s.transient.login.accepted
}

func (s *Session) handleReserved(e Reserved, out []Effect) []Effect {
	if !s.IsOpening() || s.transient.login != nil {
		return out
	}
	waiting := s.transient.queued
	s.transient.login, s.transient.queued = &login{reserved: e}, nil
	out = append(out, Challenge{s.connectedMessage(Opened{ID: e.Open.ID, Session: e.Session, ResumeToken: e.ResumeToken, Resumed: e.Resumed, ExpiresIn: e.ExpiresIn})})
	for _, m := range waiting {
		if out = s.runCommand(m, out); s.phase == phaseClosing {
			break
		}
	}
	return out
}

// allowedBeforeLogin reports whether a command is permitted before login. The router
// further restricts which RPC methods may be called.
func allowedBeforeLogin(m *clientv1.ClientMessage) bool {
	return m.GetRpc() != nil || m.GetStream() != nil || m.GetPing() != nil
}

func (s *Session) handleAccepted(e Accepted, out []Effect) []Effect {
	if s.awaitsLogin() {
		l := s.transient.login
		s.user, l.accepted, l.response = e.User, true, s.handleResponded(e.Response, nil)
		for _, effect := range l.response {
			if reply, ok := effect.(Reply); ok && reply.Message.GetRpc() != nil {
				reply.Message.GetRpc().User = e.User // "connected" was sent before the user was known
			}
		}
		open := l.reserved.Open
		open.ID, open.User = e.Response.ID, e.User // use the RPC's id, so that a journal error is reported as the RPC's error
		return append(out, Register{Open: open, Resumed: l.reserved.Resumed, From: l.reserved.From})
	}
	if e.User != "" && e.User != s.user {
		e.Response.Err = status.Permanent(status.Forbidden, "the service authenticated a different user than this session's user; reconnect to switch users")
		return s.close(cause.BadToken, 0, s.handleResponded(e.Response, out))
	}
	return s.handleResponded(e.Response, out)
}

// announceOpen notifies the client that its session is open.
func (s *Session) announceOpen(e Opened, out []Effect) []Effect {
	if l := s.transient.login; l != nil {
		return append(append(out, CompleteLogin{}), l.response...)
	}
	return append(out, Reply{s.connectedMessage(e)})
}
