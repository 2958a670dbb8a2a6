package actors

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// SessionQuery selects sessions; empty fields match all.
type SessionQuery struct {
	Tenant, User, Session string
	After                 string // only what comes behind this Key
	Limit                 int    // at most so many; 1 or more
}

// SessionInfo is one session with a connection here.
type SessionInfo struct {
	ports.Speaker
	Opened   time.Time // of its connection
	Protocol string    // wire form: json or proto
	Moving   bool      // the client was asked to move
}

// Sessions lists sessions with a connection here in the order of their keys,
// and whether there are more. Without a tenant and a user or session it looks at every
// connection: half a second for a million.
func (s *System) Sessions(q SessionQuery) (found []SessionInfo, more bool) {
	for _, c := range s.candidates(q) {
		info, ok := s.info(c, q)
		if !ok {
			continue
		}
		if found = append(found, info); len(found) > 4*q.Limit {
			found, more = firstOf(found, q.Limit), true
		}
	}
	if len(found) > q.Limit {
		more = true
	}
	return firstOf(found, q.Limit), more
}

// AbsentSessions returns the tenant, id and user of the sessions that lost their connection
// to this node within the resume window and were not kicked.
func (s *System) AbsentSessions() (all []ports.Speaker) {
	d := s.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, absent := range d.left {
		if absent.holder != kicked {
			all = append(all, ports.Speaker{Tenant: key.tenant, Session: key.session, User: absent.user})
		}
	}
	return all
}

// candidates are the connections that q may ask for.
func (s *System) candidates(q SessionQuery) []*Conn {
	if q.Tenant == "" || q.User+q.Session == "" {
		return s.Snapshot()
	}
	return s.directory.of(ports.Target{Tenant: q.Tenant, User: q.User, Session: q.Session})
}

// firstOf sorts and keeps the first n.
func firstOf(all []SessionInfo, n int) []SessionInfo {
	slices.SortFunc(all, func(a, b SessionInfo) int {
		return cmp.Or(strings.Compare(a.Key(), b.Key()), cmp.Compare(a.Generation, b.Generation))
	})
	return all[:min(len(all), n)]
}

// info is what is known of c; ok is false when q does not ask for it, or a
// newer connection has its session.
func (s *System) info(c *Conn, q SessionQuery) (info SessionInfo, ok bool) {
	if q.Tenant != "" && c.tenant != q.Tenant || !c.greeted.Load() {
		return info, false
	}
	if info.Speaker, ok = s.directory.speaker(c); !ok {
		return info, false
	}
	if q.User != "" && info.User != q.User || q.Session != "" && info.Session != q.Session || info.Key() <= q.After {
		return info, false
	}
	info.Opened = s.start.Add(time.Duration(c.opened) * time.Millisecond)
	info.Protocol, info.Moving = "json", c.Moving()
	switch c.wire.Protocol {
	case codec.Proto:
		info.Protocol = "proto"
	case codec.Typed:
		info.Protocol = "typed"
	}
	return info, true
}

// KickSession ends a session for good: its connection here, if it has one, is
// closed with cause.Kicked, and for the resume window this node refuses to
// resume it. It reports whether the connection was here. Any goroutine may
// call it.
func (s *System) KickSession(tenant, session string) (had bool) {
	c := s.directory.kick(sessionKey{tenant, session}, s.clock.Now())
	if c != nil {
		c.Kick(cause.Kicked, 0)
	}
	return c != nil
}

// speaker returns what c speaks for; ok is false when c is not, or no longer, the
// connection of its session.
func (d *directory) speaker(c *Conn) (s ports.Speaker, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return c.speaker(), d.sessions[c.sessionID] == c
}

// kick makes the resume tokens of a session worthless, and returns the
// connection that has it, if it is here.
func (d *directory) kick(key sessionKey, now time.Time) *Conn {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.markLeft(key, kicked, now)
	if c := d.sessions[key.session]; c != nil && c.tenant == key.tenant {
		return c
	}
	return nil
}
