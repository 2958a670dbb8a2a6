package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/status"
)

const (
	// A raw client cannot resume its session, so its login is renewed early enough to outlast a
	// restart of the backend: after half of its lifetime, or maxRawRenewalLead before it expires.
	maxRawRenewalLead = 10 * time.Minute
	// maxRawRenewalDelay is the longest pause before a failed renewal is repeated.
	maxRawRenewalDelay = 30 * time.Second
)

var (
	errRawChannel = status.Temporary(status.Unavailable,
		"the application has named a channel that no channel rule matches")
	errRawBlocked   = status.Permanent(status.Forbidden, "the user is blocked")
	errRawAnonymous = status.Permanent(status.Unauthorized,
		"the client has no user, and cannot log in by RPC on a raw path")
)

// Approve logs a client in before its handshake is answered, by the rules of Conn.authenticate. The
// caller passes the result to Attach in Handshake.Raw. Approve does not block, and calls done once.
func (s *System) Approve(tenant string, h ports.Handshake, done func(*session.Approval, error)) {
	if err := s.checkAccess(tenant, ""); err != nil {
		done(nil, err)
		return
	}
	if s.isHolding() {
		done(nil, errBehind)
		return
	}
	// A login that begins during a hold is repeated after it.
	a := &session.Approval{Changes: s.logins.gate.changes.Load()}
	login := ports.LoginRequest{Tenant: tenant, Handshake: h}
	ask := func() {
		s.requestApproval(login, "", func(id ports.Identity, epoch uint64, err error) {
			id.Issued = login.Identity.Issued
			a.Identity, a.Epoch = id, epoch
			if err == nil && !id.Greeting.Closes() {
				err = s.checkIdentity(tenant, id)
			}
			done(a, err)
		})
	}
	if s.isIdentifiedByHook(tenant, h) {
		a.IsRenewable = true
		ask()
		return
	}
	s.authenticator.Verify(tenant, h.Token, func(id ports.Identity, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		login.Identity, login.Verified = id, true
		ask()
	})
}

// isIdentifiedByHook reports whether the connect hook identifies a raw client, so that the node verifies no token.
func (s *System) isIdentifiedByHook(tenant string, h ports.Handshake) bool {
	if s.connectHookOf(tenant, h.Path) != ports.ConnectHookIdentifies {
		return false
	}
	return h.Token == "" || s.isOpaque(tenant, h)
}

// isOpaque reports whether the handshake's token is a credential that the connect hook receives.
func (s *System) isOpaque(tenant string, h ports.Handshake) bool {
	headers, ok := s.tenants.(ports.CredentialHeaders)
	return ok && !ports.IsJWT(h.Token) && headers.CredentialHeader(tenant, h.Path) != ""
}

// checkIdentity anticipates the checks of an opening session, so that a client gets an HTTP status.
func (s *System) checkIdentity(tenant string, id ports.Identity) error {
	if id.User == "" && s.AuthenticatesByRPC() {
		return errRawAnonymous
	}
	if err := s.checkRevocation(tenant, id.User, id.Issued); err != nil {
		return err
	}
	for _, channel := range id.Channels {
		if _, known := s.config.tenantRule(tenant, channel); !known {
			s.log.Warn("refusing a raw connection because no channel rule matches a channel of its login",
				"tenant", tenant, "channel", channel)
			return errRawChannel
		}
	}
	return s.checkAccess(tenant, id.User)
}

// checkAccess returns an error if the tenant may not connect or the user is blocked.
func (s *System) checkAccess(tenant, user string) error {
	if s.tenants != nil {
		switch code := s.tenants.Refusal(tenant); code {
		case 0:
		case cause.Overload:
			return status.Temporary(status.Unavailable, "this node has not loaded the tenants yet")
		default:
			return status.Permanent(status.Forbidden, "the tenant may not connect: "+code.String())
		}
	}
	if s.directory.isBlocked(tenant, user, s.clock.Now()) {
		return errRawBlocked
	}
	return nil
}

// useApproval completes the login with the result of Approve, and reports whether there was one.
func (c *Conn) useApproval(e session.Authenticate) bool {
	raw := c.session.Handshake().Raw
	if raw == nil || raw.Approval == nil {
		return false
	}
	a := raw.Approval
	raw.Approval = nil // if the settings have changed, the repeated login must ask again
	var renewal *ports.LoginRequest
	if a.IsRenewable {
		login := c.newLoginRequest(e, ports.Introduction{})
		renewal = &login
	}
	c.finishLogin(e, a.Changes, session.Verified{Identity: a.Identity, Epoch: a.Epoch}, renewal)
	return true
}

// markRaw restores Handshake.Raw, which a handover omits if it is empty.
func (c *Conn) markRaw(h ports.Handshake) ports.Handshake {
	if h.Raw == nil && c.IsRaw() {
		h.Raw = new(session.RawHandshake)
	}
	return h
}

// queueGreeting queues the connect hook's messages, and reports whether the caller must flush the socket.
func (c *Conn) queueGreeting(g *session.RawGreeting) (flush bool) {
	return g != nil && c.queueReplies(g.Messages)
}

// dismissRaw reports whether it has closed the connection at the connect hook's request. No session
// is opened, because it could evict one of the user's other sessions.
func (c *Conn) dismissRaw(e session.Verified) bool {
	if e.Err != nil || !e.Identity.Greeting.Closes() {
		return false
	}
	c.queueGreeting(e.Identity.Greeting) // closing flushes the socket
	c.closeAsGreeted(e.Identity.Greeting)
	return true
}

func (c *Conn) closeAsGreeted(g *session.RawGreeting) {
	c.raw().ExplainClose(rawConn{c}, ports.Farewell{Code: g.CloseCode, Reason: g.CloseReason})
	rawConn{c}.Close(cause.Kicked)
}

// SignIn implements ports.RawConn. If the session is no longer open, it only checks the user.
func (c rawConn) SignIn(user string, epoch uint64) error {
	s := c.system
	if e := c.session.SignInAs(user, s.clock.Now()); c.session.SignsIn(e) {
		if s.logins.invalidations.isOutdated(hashSubject(c.tenant, user, ""), epoch) {
			return errApprovalOutdated
		}
		if !c.signIn(e) {
			return errRawBlocked
		}
		c.step(e)
		return nil
	}
	return s.checkAccess(c.tenant, user)
}

// ExpireAfter implements ports.RawConn.
func (c rawConn) ExpireAfter(lifetime time.Duration) {
	c.setExpiry(c.system.clock.Now().Add(lifetime))
}

// requireUser closes a raw connection that is still anonymous. It may be called from any goroutine.
func (c *Conn) requireUser() {
	rawConn{c}.Post(func() {
		if c.user == "" {
			rawConn{c}.Close(cause.ConnectTimeout)
		}
	})
}

// renewRaw is renewLogin for a raw client. It does not call the subscribe hook, because the backend
// has made all subscriptions itself.
func (c *Conn) renewRaw(l *login) {
	before := l.identity
	c.system.approveLogin(l.request, func(id ports.Identity, err error) {
		switch {
		case err == nil && id.Greeting.Closes():
			rawConn{c}.Post(func() { c.closeAsGreeted(id.Greeting) })
		case err == nil && hasSameAccess(id, before):
			id.Greeting = nil
			c.send(renewed{identity: id})
		case err != nil && session.ErrorMessageFor(0, err).GetError().Temporary:
			rawConn{c}.Post(func() { c.retryRenewal(l) })
		}
	})
}

// retryRenewal schedules another renewal if it can finish before the login expires.
func (c *Conn) retryRenewal(l *login) {
	now := c.system.clock.Now()
	left := l.identity.Expires.Sub(now) - minRenewalTime - time.Second // scheduleExpiry rounds up
	if left > 0 && c.system.logins.find(c) == l {
		l.renewing, l.attempts = false, 0
		c.scheduleExpiry(now.Add(min(left/4, maxRawRenewalDelay)))
	}
}
