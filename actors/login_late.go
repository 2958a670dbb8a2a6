package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// needsLogin reports whether a gRPC service must authenticate c before c's session opens.
// An unauthenticated connection does not appear in the journal, the directory or presence
// lists. Nor does it replace an older connection of its session. Config.ConnectTimeout
// continues to apply.
func (c *Conn) needsLogin(e session.Open) bool {
	return c.user == "" && (e.ByRPC || c.system.AuthenticatesByRPC())
}

// sendChallenge sends the "connected" message without marking the connection as established.
func (c *Conn) sendChallenge(e session.Challenge) (flush bool) {
	flush, _ = c.put(c.encode(e.Message))
	return flush
}

// registerLogin opens c's session after a gRPC service has authenticated c.
func (c *Conn) registerLogin(e session.Register) {
	s := c.system
	s.directory.mu.Lock()
	c.user = e.Open.User
	s.directory.mu.Unlock()
	if s.directory.isBlocked(c.tenant, c.user, s.clock.Now()) {
		c.send(session.Disconnect{Code: cause.Forbidden})
		return
	}
	c.register(e.Open, e.Resumed, e.From)
}

// signIn registers the user that e gives to c's anonymous session. It must run before the
// session handles e. If the user is blocked, it closes c and returns false.
func (c *Conn) signIn(e session.Verified) (ok bool) {
	s := c.system
	c.setIssued(e.Identity.Issued)
	if !s.directory.assignUser(c, e.Identity.User, s.clock.Now()) {
		c.step(session.Disconnect{Code: cause.Forbidden})
		return false
	}
	hasOldSignature := s.dialects.listsUsers(c.wire.Protocol) && c.precedesDemand(c.user)
	if hasOldSignature || s.checkRevocation(c.tenant, c.user, e.Identity.Issued) != nil { // CloseRevoked could not find c until now
		c.step(session.Disconnect{Code: cause.TokenExpired})
		return false
	}
	c.enterPresence("", nil, nil)
	if c.journalHandle != nil {
		s.journal.SignedIn(c.journalHandle, ports.OpenRecord{
			SessionRef: c.sessionRef(),
			Claims:     e.Identity.Private,
			Protocol:   c.dialectName(),
		})
	}
	if s.isTracing() {
		c.trace("client signed in")
	}
	return true
}

// assignUser gives an anonymous connection its user. It returns false if the user is blocked.
func (d *directory) assignUser(c *Conn, user string, now time.Time) (ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.blocked[userKey{c.tenant, user}] > now.UnixNano() {
		return false
	}
	c.user = user
	if d.sessions[c.sessionID] == c {
		d.link(c)
	}
	return true
}
