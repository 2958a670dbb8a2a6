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
	errRawChannel   = status.Temporary(status.Unavailable, "the application has named a channel that no channel rule matches")
	errRawBlocked   = status.Permanent(status.Forbidden, "the user is blocked")
	errRawAnonymous = status.Permanent(status.Unauthorized, "the client has no user, and cannot log in by RPC on a raw path")
)

// Approve logs a client in before its handshake is answered, by the rules of Conn.authenticate. The
// caller passes the result to Attach in Handshake.Raw. Approve does not block, and calls done once.
func (s *System) Approve(tenant string, h ports.Handshake, done func(*session.Approval, error)) {
	if err := s.checkAccess(tenant, ""); err != nil {
		done(nil, err)
		return
	}
	a := &session.Approval{Changes: s.logins.gate.changes.Load()} // a login that begins during a hold is repeated after it
	login := ports.LoginRequest{Tenant: tenant, Handshake: h}
	ask := func() {
		s.requestApproval(login, "", func(id ports.Identity, epoch uint64, err error) {
			id.Issued = login.Identity.Issued
			if a.Identity, a.Epoch = id, epoch; err == nil {
				err = s.checkIdentity(tenant, id)
			}
			done(a, err)
		})
	}
	if s.connectHookOf(tenant) == ports.ConnectHookIdentifies && (h.Token == "" || s.isOpaque(tenant, h.Token)) {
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

// isOpaque reports whether a token is a credential that the connect hook receives.
func (s *System) isOpaque(tenant, token string) bool {
	headers, ok := s.tenants.(ports.CredentialHeaders)
	return ok && !ports.IsJWT(token) && headers.CredentialHeader(tenant) != ""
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
			s.log.Warn("refusing a raw connection because no channel rule matches a channel of its login", "tenant", tenant, "channel", channel)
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

// renewRaw is renewLogin for a raw client. It does not call the subscribe hook, because the backend
// has made all subscriptions itself.
func (c *Conn) renewRaw(l *login) {
	before := l.identity
	c.system.approveLogin(l.request, func(id ports.Identity, err error) {
		switch {
		case err == nil && hasSameAccess(id, before):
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
