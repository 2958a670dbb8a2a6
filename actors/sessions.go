package actors

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	"hawser/proto/support/steady"
)

// SessionQuery selects sessions. Empty fields match every session.
type SessionQuery struct {
	Tenant, User, Session string
	After                 string // return only sessions whose Key sorts after this value
	Limit                 int    // maximum number of results; at least 1
	// ForRemoval adds the sessions of the Tenant and the User or Session that are no longer connected to this
	// node, but may have unfinished writes here.
	ForRemoval bool
}

// SessionInfo describes a session that is connected to this node.
type SessionInfo struct {
	ports.SessionRef
	Opened   time.Time // when the current connection was opened
	Protocol string    // see codec.Protocol.Name
	Moving   bool      // the client was asked to move to another node
}

// Sessions returns the matching sessions on this node, sorted by key, and reports whether
// the result was truncated. A query that specifies a tenant and either a user or a session
// is a direct lookup. Any other query visits the sessions from the start of the page to its end.
func (s *System) Sessions(q SessionQuery) (found []SessionInfo, more bool) {
	if q.Tenant == "" || q.User+q.Session == "" {
		return s.listSessions(s.directory.connsAfter, q)
	}
	conns := s.directory.connsOf(ports.TraceTarget{Tenant: q.Tenant, User: q.User, Session: q.Session})
	if q.ForRemoval {
		conns = append(conns, s.directory.supersededConns(q.Tenant, q.User, q.Session)...)
	}
	for _, c := range conns {
		if info, ok := s.describeSession(c, q); ok {
			found = append(found, info)
		}
	}
	return firstSessions(found, q.Limit), len(found) > q.Limit
}

// listingStep is the number of connections that a listing takes from the directory while it holds the lock.
const listingStep = 128

// listSessions returns a page of the sessions that match q. The first argument is directory.connsAfter.
func (s *System) listSessions(after func(key string, n int) []*Conn, q SessionQuery) (found []SessionInfo, more bool) {
	cursor := q.After
	if q.Tenant != "" {
		cursor = max(cursor, q.Tenant+"/")
	}
	for conns := after(cursor, listingStep); len(conns) > 0; conns = after(cursor, listingStep) {
		for _, c := range conns {
			if q.Tenant != "" && c.tenant != q.Tenant {
				return found, false
			}
			switch info, ok := s.describeSession(c, q); {
			case ok && len(found) == q.Limit:
				return found, true
			case ok:
				found = append(found, info)
			}
		}
		cursor = conns[len(conns)-1].listingKey()
	}
	return found, false
}

// AbsentSessions returns the tenant, id and user of each session that disconnected from
// this node within the resume window and was not kicked.
func (s *System) AbsentSessions() (all []ports.SessionRef) {
	d := s.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, absent := range d.absent {
		if absent.holder != kicked {
			all = append(all, ports.SessionRef{Tenant: key.tenant, Session: key.session, User: absent.user})
		}
	}
	return all
}

// firstSessions sorts the given sessions by key and returns the first n of them.
func firstSessions(all []SessionInfo, n int) []SessionInfo {
	slices.SortFunc(all, func(a, b SessionInfo) int {
		return cmp.Or(strings.Compare(a.Key(), b.Key()), cmp.Compare(a.Generation, b.Generation))
	})
	return all[:min(len(all), n)]
}

// describeSession returns the SessionInfo for c. ok is false if c does not match q or does
// not own an open session.
func (s *System) describeSession(c *Conn, q SessionQuery) (info SessionInfo, ok bool) {
	if q.Tenant != "" && c.tenant != q.Tenant || !c.established.Load() {
		return info, false
	}
	if info.SessionRef, ok = s.directory.sessionRef(c); !ok && !q.ForRemoval {
		return info, false
	}
	if q.User != "" && info.User != q.User || q.Session != "" && info.Session != q.Session || info.Key() <= q.After {
		return info, false
	}
	info.Opened = steady.Rebase(s.start.Add(time.Duration(c.opened)*time.Millisecond), s.clock.Now())
	info.Protocol, info.Moving = c.wire.Protocol.Name(), c.Moving()
	return info, true
}

// dialectName returns the name of c's protocol if it is a dialect, and "" otherwise.
func (c *Conn) dialectName() string {
	if !c.wire.Protocol.IsDialect() {
		return ""
	}
	return c.wire.Protocol.Name()
}

// KickSession permanently ends a session. It closes the session's local connection, if any,
// with cause.Kicked. This node then rejects attempts to resume the session until the resume
// window has passed. KickSession reports whether the session was connected to this node. It
// may be called from any goroutine.
func (s *System) KickSession(tenant, session string) (had bool) {
	c := s.directory.invalidateSession(sessionKey{tenant, session}, s.clock.Now())
	s.closeSuperseded(tenant, "", session, cause.Kicked)
	if c != nil {
		c.Kick(cause.Kicked, 0)
	}
	return c != nil
}

// CloseSession closes a session's local connection, if any. Unlike KickSession, it lets the client resume.
func (s *System) CloseSession(tenant, session string, code cause.Code) {
	if c := s.directory.session(tenant, session); c != nil {
		c.Kick(code, 0)
	}
	s.closeSuperseded(tenant, "", session, code)
}

// sessionRef returns c's identity. ok is false if c does not currently own its session.
func (d *directory) sessionRef(c *Conn) (s ports.SessionRef, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return c.sessionRef(), d.sessions[c.sessionID] == c
}

// invalidateSession invalidates a session's resume tokens. It returns the session's
// connection on this node, or nil if there is none.
func (d *directory) invalidateSession(key sessionKey, now time.Time) *Conn {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.markAbsent(key, kicked, now)
	if c := d.sessions[key.session]; c != nil && c.tenant == key.tenant {
		return c
	}
	return nil
}
