package session

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/status"
	"hawser/proto/trace"
)

const (
	// maxClientName is the maximum length in bytes of the name that a client reports. The
	// same limit applies to the client's version.
	maxClientName = 64
	// sdkPrefix begins the default client name of every SDK.
	sdkPrefix = "hawser-"
	// maxQueued limits the commands that are queued while the connect command is being
	// processed. Further commands fail with error 429.
	maxQueued = codec.MaxMessagesPerFrame
	// tenantRetryAfter is the average reconnect delay for a client whose tenant has reached a limit.
	tenantRetryAfter = 5 * time.Second
)

// transient holds state that a session uses only while it is connecting or waiting for the
// backend to authorize commands.
type transient struct {
	// These fields are used only until the session is open.
	handshake Handshake
	connect   *clientv1.Connect
	trace     string // traceparent from the connect command or the handshake
	queued    []*clientv1.ClientMessage
	login     *login   // nil unless the connection logs in by RPC
	opening   bool     // true once the Open effect has been emitted
	channels  []string // channels to subscribe to when the session opens, regardless of channel rules

	// These fields are used while the session is open.
	decisions  []pendingDecision // commands that wait for the backend's authorization or for their turn, oldest first
	updates    int               // number of updates that are waiting to be stored
	memberData map[string][]byte // member data of the subscriptions that have not started yet, keyed by channel
}

func (s *Session) connect(m *clientv1.ClientMessage, out []Effect) []Effect {
	id, c := m.Id, m.GetConnect()
	if s.phase != phaseNew {
		return append(out, errorReply(id, 409, "this connection has already sent a \"connect\" command", false))
	}
	if len(c.ClientName) > maxClientName || len(c.ClientVersion) > maxClientName {
		return append(out,
			errorReply(id, 400, "\"client_name\" and \"client_version\" must each be at most 64 bytes long", false))
	}
	if !isPlainText(c.ClientName) || !isPlainText(c.ClientVersion) {
		return append(out,
			errorReply(id, 400, "\"client_name\" and \"client_version\" must not contain control characters", false))
	}
	s.phase, s.transient.connect = phaseVerifying, c
	s.usesSDK = strings.HasPrefix(c.ClientName, sdkPrefix)
	header := s.transient.handshake.Header
	s.transient.trace = cmp.Or(trace.Join(m.Traceparent, m.Tracestate),
		trace.Join(header[trace.Header], header[trace.StateHeader]))
	token := c.Token
	if token == "" {
		token = s.transient.handshake.Token
	}
	return append(out, Authenticate{
		ID:            id,
		Token:         token,
		ClientName:    c.ClientName,
		ClientVersion: c.ClientVersion,
		Trace:         s.transient.trace,
	})
}

// isPlainText reports whether s is safe to write to a log or a terminal.
func isPlainText(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return !names.IsPlain(r) })
}

func (s *Session) handleVerified(e Verified, out []Effect) []Effect {
	if e.Refresh {
		return s.finishRefresh(e, out)
	}
	if s.phase != phaseVerifying || s.transient.opening {
		return out // ignore a duplicate result
	}
	if e.Err != nil {
		out = s.rejectConnect(cause.BadToken, e.ID, e.Err, out)
		if s.closeCause == cause.Overload {
			// The client receives cause.Overload, but the node records a more specific cause.
			s.closeCause = cause.AuthUnavailable
		}
		return out
	}
	s.setIdentity(e)
	s.transient.opening, s.transient.channels = true, e.Identity.Channels
	s.flags.set(flagByLogin, e.Identity.ByApp)
	c := s.transient.connect
	return append(out, Open{
		ID:            e.ID,
		ByRPC:         e.ByRPC,
		User:          s.user,
		ResumeToken:   c.ResumeToken,
		Remote:        s.transient.handshake.Remote,
		ClientName:    c.ClientName,
		ClientVersion: c.ClientVersion,
		Trace:         s.transient.trace,
		Expires:       e.Identity.Expires,
		Issued:        e.Identity.Issued,
		Epoch:         e.Epoch,
		Credential:    e.Credential,
		TokenChannels: e.Identity.TokenChannels,
		SessionID:     e.Identity.SessionID,
		Greeting:      e.Identity.Greeting,
	})
}

// IsOpening reports whether the session is waiting for the Opened event.
func (s *Session) IsOpening() bool { return s.phase == phaseVerifying && s.transient.opening }

func (s *Session) handleOpened(e Opened, out []Effect) []Effect {
	if !s.IsOpening() || s.awaitsLogin() {
		return out // ignore a duplicate result
	}
	if e.Err != nil {
		if reply := errorReplyFor(e.ID, e.Err); reply.Message.GetError().Code == 429 { // see ports.Limiter
			return s.close(cause.TenantLimit, tenantRetryAfter, append(out, reply))
		}
		return s.rejectConnect(cause.Overload, e.ID, e.Err, out)
	}
	s.phase = phaseOpen
	s.flags.set(flagFollows, e.Follows)
	out = s.announceOpen(e, out)
	waiting, channels := s.transient.queued, s.transient.channels
	*s.transient = transient{channels: channels}
	for _, m := range waiting {
		out = s.runCommand(m, out)
		if s.phase == phaseClosing {
			return out
		}
	}
	if s.transient != nil {
		s.transient.channels = nil
		s.releaseTransient()
	}
	for _, channel := range channels { // does nothing if the client's queued commands already subscribed to the channel
		out = s.serverSubscribe(ServerSubscribe{Channel: channel}, out)
	}
	return out
}

// connectedMessage returns the response to the connect command.
func (s *Session) connectedMessage(e Opened) *clientv1.ServerMessage {
	c := s.config
	return &clientv1.ServerMessage{Id: e.ID, Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{
		Session: e.Session, ResumeToken: e.ResumeToken, Resumed: e.Resumed, Node: c.Node, User: s.user,
		PingMs: uint32(c.PingInterval.Milliseconds()), PongMs: uint32(c.PongTimeout.Milliseconds()),
		ResumeMs: uint32(c.ResumeWindow.Milliseconds()), ExpiresMs: uint64(e.ExpiresIn.Milliseconds()),
		Limits: c.limits,
	}}}
}

// rejectConnect fails the connect command with err and closes the connection with the given
// code. If err is temporary, the close code is cause.Overload instead.
func (s *Session) rejectConnect(code cause.Code, id uint32, err error, out []Effect) []Effect {
	reply := errorReplyFor(id, err)
	if reply.Message.GetError().Temporary {
		code = cause.Overload
	}
	return s.close(code, s.config.RetryAfter, append(out, reply))
}

// refresh starts verifying a new token. Only one refresh may be in progress at a time,
// because concurrent refreshes could complete out of order and leave the older token in
// effect.
func (s *Session) refresh(id uint32, token string, out []Effect) []Effect {
	if s.refreshing {
		return append(out, errorReply(id, 429, "another token refresh is already in progress", true))
	}
	s.refreshing = true
	return append(out, Authenticate{ID: id, Token: token, Refresh: true})
}

func (s *Session) finishRefresh(e Verified, out []Effect) []Effect {
	s.refreshing = false
	switch {
	case e.Err != nil: // the old token remains valid until it expires
		return append(out, s.rejectRefresh(e.ID, e.Err))
	case s.SignsIn(e):
		return s.signIn(e, out)
	case e.Identity.User == "" && s.user != "":
		return append(out, errorReply(e.ID, 403, "the token is empty or has no user, but the session has one", false))
	case e.Identity.User != s.user:
		return append(out, errorReplyFor(e.ID, ErrOtherUser))
	}
	before := s.publicClaims()
	s.setIdentity(e)
	if !e.IsRenewal && !e.Identity.SignIn {
		out = s.reviewGrounds(e, out)
	}
	if !bytes.Equal(before, s.publicClaims()) {
		for i := range s.subs {
			out = s.subs[i].enterPresence(s.ClaimsIn(s.subs[i].channel), nil, out)
		}
	}
	for i := range s.subs {
		out = s.announceAccess(&s.subs[i], out)
	}
	return confirmRefresh(e, out)
}

// ErrOtherUser rejects a refresh whose token does not identify the session's user.
var ErrOtherUser = status.Permanent(status.Forbidden, "the token belongs to a different user")

// rejectRefresh reserves error 403 for a change of user, because clients end their session when they receive it.
func (s *Session) rejectRefresh(id uint32, err error) Reply {
	reply := errorReplyFor(id, err)
	if failed := reply.Message.GetError(); failed.Code == status.Forbidden && err != ErrOtherUser && !s.config.isDialect {
		failed.Code = status.Unauthorized
	}
	return reply
}

// confirmRefresh applies the expiry of a new credential. A sign-in adds to the login instead of
// replacing it, so it keeps the login's expiry unless the refresh hook has set another one.
func confirmRefresh(e Verified, out []Effect) []Effect {
	if !e.Identity.SignIn || !e.Identity.Expires.IsZero() {
		out = append(out, SetExpiry{e.Identity.Expires})
	}
	return append(out, refreshedReply(e.ID, e.Identity.Expires, e.Now))
}

// setIdentity stores the user and the claims from a verified token.
func (s *Session) setIdentity(e Verified) {
	id := e.Identity
	next := claims{
		subscribe:   id.Subscribe,
		publish:     id.Publish,
		public:      id.Claims,
		path:        s.path(),
		credential:  e.Credential,
		withdrawals: e.Withdrawals,
	}
	if s.claims != nil {
		next.permits = s.claims.permits
		if e.IsRenewal {
			next.credential = cmp.Or(next.credential, s.claims.credential)
		}
	}
	s.user, s.claims = id.User, nil
	hasClaims := id.Subscribe != nil || id.Publish != nil || id.Claims != nil
	if hasClaims || next.path != "" || next.permits != nil {
		s.claims = new(next)
	}
}

// path returns the request path from the handshake, which is passed on to the backend.
func (s *Session) path() string {
	switch {
	case s.claims != nil:
		return s.claims.path
	case s.transient != nil:
		return s.transient.handshake.Path
	}
	return ""
}

func (s *Session) subscribeGrants() []string {
	if s.claims == nil {
		return nil
	}
	return s.claims.subscribe
}

func (s *Session) publishGrants() []string {
	if s.claims == nil {
		return nil
	}
	return s.claims.publish
}

// publicClaims returns the user's claims that other clients may see.
func (s *Session) publicClaims() []byte {
	if s.claims == nil {
		return nil
	}
	return s.claims.public
}

// Handshake returns the connection's handshake. It returns the zero value once the session
// is open.
func (s *Session) Handshake() Handshake {
	if s.transient == nil {
		return Handshake{}
	}
	return s.transient.handshake
}

// QueuedCommands returns the commands that are waiting for the session to open.
func (s *Session) QueuedCommands() []*clientv1.ClientMessage {
	if s.transient == nil {
		return nil
	}
	return s.transient.queued
}
