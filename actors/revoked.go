package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/status"
)

var (
	errTokenRevoked = status.Permanent(status.Unauthorized, "the token was issued before the backend demanded a new one")
	errNoIssueTime  = status.Permanent(status.Unauthorized, `the backend has demanded a new token for this user, so the token needs an "iat" claim`)
)

// CloseUser closes a user's connections on this node and returns their number. The connections
// execute no command that arrives after the call.
func (s *System) CloseUser(tenant, user string, code cause.Code) (sessions int) {
	conns := s.directory.userConns(tenant, user)
	for _, c := range conns {
		c.Kick(code, 0)
	}
	return len(conns)
}

// checkRevocation returns an error if the backend has revoked a token with the given
// session.Identity.Issued. Times are compared in whole seconds, which is the usual precision of iat.
func (s *System) checkRevocation(tenant, user string, issued time.Time) error {
	list, supported := s.grants.(ports.TokenRevocations)
	switch {
	case !supported || issued.IsZero() || issued.Unix() >= list.TokensRevokedAt(tenant, user).Unix():
		return nil
	case issued.Unix() == 0:
		return errNoIssueTime
	}
	return errTokenRevoked
}

// rejectRevoked reports whether it has rejected a verified token. A connecting client is treated as
// if the token had expired, because every SDK then fetches another one. The delay lets an issuer
// whose clock is slightly behind catch up.
func (c *Conn) rejectRevoked(e session.Verified) bool {
	if e.Err != nil {
		return false
	}
	if e.Err = c.system.checkRevocation(c.tenant, e.Identity.User, e.Identity.Issued); e.Err == nil {
		return false
	}
	c.traceToken(e)
	if e.Err == errTokenRevoked && !e.Refresh {
		c.step(session.Disconnect{Code: cause.TokenExpired, RetryAfter: c.system.config.RetryAfter})
	} else {
		c.step(e)
	}
	return true
}
