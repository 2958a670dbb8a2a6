package actors

import (
	"time"

	"hawser/proto/cause"
)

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
