package actors

import (
	"math"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/status"
)

var (
	errTokenRevoked = status.Permanent(status.Unauthorized,
		"the token was issued before the backend demanded a new one")
	errNoIssueTime = status.Permanent(status.Unauthorized,
		`the backend has demanded a new token for this user, so the token needs an "iat" claim`)
	errMayBeRevoked = status.Permanent(status.Unauthorized,
		`the tenant's oldest token demands have been replaced by a cutoff, so the token needs an "iat" claim`)
)

// The values of Conn.issued other than these two are Unix seconds.
const (
	issuedUnknown = 0 // the identity is not from a JWT, or the connection is from before an in-place upgrade
	issuedMissing = 1 // the token has no iat claim
)

// setIssued records a session.Identity.Issued.
func (c *Conn) setIssued(t time.Time) {
	if !t.IsZero() {
		c.issued.Store(uint32(min(max(t.Unix(), issuedMissing), math.MaxUint32)))
	}
}

// CloseRevoked closes a user's connections on this node, except those that were opened after the
// cutoff with a new token. If the revocation is a repeat, it also keeps the later connections whose
// tokens are unknown. The closed connections execute no command that arrives after the call.
// CloseRevoked returns their number, and whether one of them had a token without iat.
func (s *System) CloseRevoked(
	tenant, user string,
	cutoff time.Time,
	isRepeat bool,
) (sessions int, lacksIssueTime bool) {
	for _, c := range s.directory.userConns(tenant, user) {
		issued := c.issued.Load()
		isPresumedNew := issued == issuedUnknown && isRepeat
		hasNewToken := int64(issued) >= cutoff.Unix() || isPresumedNew
		if hasNewToken && c.since >= cutoff.UnixMilli() {
			continue
		}
		c.Kick(cause.TokenExpired, 0)
		sessions++
		lacksIssueTime = lacksIssueTime || issued == issuedMissing
	}
	s.closeSuperseded(tenant, user, "", cause.TokenExpired)
	s.KickEarlierMembers(tenant, user, cause.TokenExpired, cutoff)
	return sessions, lacksIssueTime
}

// precedesDemand reports whether c was opened before the user's tokens were revoked. Its signatures, which have no
// time, may then be from before that too.
func (c *Conn) precedesDemand(user string) bool {
	list, supported := c.system.grants.(ports.TokenRevocations)
	return supported && c.since < list.TokensRevokedAt(c.tenant, user).UnixMilli()
}

// checkRevocation returns an error if the backend has revoked a token with the given
// session.Identity.Issued. Times are compared in whole seconds, which is the usual precision of iat.
func (s *System) checkRevocation(tenant, user string, issued time.Time) error {
	list, supported := s.grants.(ports.TokenRevocations)
	if !supported || issued.IsZero() {
		return nil
	}
	cutoff := list.TokensRevokedAt(tenant, user)
	if cutoff.IsZero() {
		return nil
	}
	switch {
	case issued.Unix() >= cutoff.Unix():
		list.NoteIssueTime(tenant, user, true)
		return nil
	case issued.Unix() != 0:
		return errTokenRevoked
	}
	list.NoteIssueTime(tenant, user, false)
	if list.HasTokenDemand(tenant, user) {
		return errNoIssueTime
	}
	return errMayBeRevoked
}

// rejectRevoked reports whether it has rejected a verified token. A connecting client is treated as
// if the token had expired, because every SDK then fetches another one. The delay lets an issuer
// whose clock is slightly behind catch up.
func (c *Conn) rejectRevoked(e session.Verified) bool {
	if e.Err != nil {
		return false
	}
	e.Err = c.system.checkRevocation(c.tenant, e.Identity.User, e.Identity.Issued)
	if e.Err == nil {
		return false
	}
	c.traceToken(e)
	if e.Err == errTokenRevoked && !e.Refresh {
		c.logError("connect", "", e.Err)
		c.step(session.Disconnect{Code: cause.TokenExpired, RetryAfter: c.system.config.RetryAfter})
	} else {
		c.step(e)
	}
	return true
}

// Block rejects new connections from the user until the given time. It closes the user's
// existing connections on this node with cause.Forbidden and returns how many it closed.
// Passing a time in the past unblocks the user. Connections that have this user only in a
// presence channel are closed shortly afterward, and are not counted.
func (s *System) Block(tenant, user string, until time.Time) (sessions int) {
	for _, c := range s.directory.setUserBlock(userKey{tenant, user}, until, s.clock.Now()) {
		c.Kick(cause.Forbidden, 0)
		sessions++
	}
	if until.After(s.clock.Now()) {
		s.closeSuperseded(tenant, user, "", cause.Forbidden)
		s.KickMembers(tenant, user, cause.Forbidden)
	}
	return sessions
}

// setUserBlock blocks or unblocks the user and returns the connections to close. A
// connection that is opening concurrently cannot escape the block, because each connection
// calls isBlocked after claiming its session.
func (d *directory) setUserBlock(user userKey, until, now time.Time) (conns []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !until.After(now) {
		delete(d.blocked, user)
		return nil
	}
	d.blocked[user] = until.UnixNano()
	for c := d.users[user]; c != nil; c = c.nextOfUser {
		conns = append(conns, c)
	}
	return conns
}

// isBlocked reports whether the given user is blocked. Anonymous clients are never blocked.
func (d *directory) isBlocked(tenant, user string, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.blocked) > 0 && d.blocked[userKey{tenant, user}] > now.UnixNano()
}
