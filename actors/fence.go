package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/names"
)

// Fenced says that a connection on another node speaks for a session. An older
// one here gives way: it is closed with cause.Replaced, or, if it was asked to
// move, only delivers from now on. If it is the newer one, or a third node is
// known to have one, Deps.Fence tells the others, so that in the
// end one is left, whatever the order of the messages. Any goroutine may call it.
func (s *System) Fenced(t ports.Takeover) {
	if t.Node == s.config.Node || names.CheckTenant(t.Tenant) != nil {
		return // an echo, or no tenant of ours
	}
	key := sessionKey{t.Tenant, t.Session}
	ours, to, has := s.directory.giveUp(key, takeoverRankOf(t), s.config.Node, s.clock.Now())
	if ours != nil {
		ours.send(session.Fenced{})
	}
	s.sendTakeover(to, key, has)
}

// Heard says that another node knows of a Takeover. Until then it is sent
// again. Any goroutine may call it.
func (s *System) Heard(by string, t ports.Takeover) { s.unconfirmed.Confirm(by, t) }

// sendTakeover tells a node, if it is another one, which connection has a session.
func (s *System) sendTakeover(to string, key sessionKey, has takeoverRank) {
	if to == "" || to == s.config.Node || s.fence == nil {
		return
	}
	t := ports.Takeover{Tenant: key.tenant, Session: key.session, Generation: has.Generation, Since: has.Since, Node: has.Node}
	s.unconfirmed.Add(to, t, s.clock.Now())
	s.fence.Takeover(to, t)
}

// repeatTakeovers sends again what other nodes have not confirmed.
func (s *System) repeatTakeovers(now time.Time) {
	for _, t := range s.unconfirmed.Due(now) {
		s.fence.Takeover(t.To, t.Takeover)
	}
}

// giveUp gives a session up for the connection theirs, if those known here are
// older. It returns the connection here that had it, or nil, and, unless to is
// empty, the node that has yet to know that the session belongs to has.
func (d *directory) giveUp(key sessionKey, theirs takeoverRank, self string, now time.Time) (conn *Conn, to string, has takeoverRank) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[key.session]; c != nil && c.tenant == key.tenant {
		ours := c.rank(self)
		if !ours.Below(theirs) {
			return nil, theirs.Node, ours
		}
		d.markLeft(key, &theirs, now)
		d.unlink(c)
		return c, "", takeoverRank{}
	}
	absent := d.left[key] // the zero one after a restart, too: a token of ours may be used twice
	switch {
	case absent.holder == kicked:
		return nil, "", takeoverRank{}
	case absent.holder == nil:
		d.markLeft(key, &theirs, now)
		return nil, "", takeoverRank{}
	case absent.holder.Below(theirs):
		third := *absent.holder
		d.markLeft(key, &theirs, now)
		if third.Node == theirs.Node {
			return nil, "", takeoverRank{}
		}
		return nil, third.Node, theirs
	case absent.holder.Node == theirs.Node:
		return nil, "", takeoverRank{}
	}
	return nil, theirs.Node, *absent.holder
}

// rank is that of c, which is on this node; directory.mu is held, or the actor of c calls.
func (c *Conn) rank(node string) takeoverRank {
	return takeoverRank{Generation: c.generation, Since: c.since, Node: node}
}

// takeOver tells another node that c has its session now.
func (s *System) takeOver(c *Conn, node string) {
	s.sendTakeover(node, c.key(), c.rank(s.config.Node))
}

// HasSession reports whether a session has its connection here.
func (s *System) HasSession(tenant, session string) bool {
	return s.directory.session(tenant, session) != nil
}

// NodeOf returns the node that has the connection of a session: this node, or the node
// that took the session over within the resume window. It returns "" if neither is known.
func (s *System) NodeOf(tenant, session string) string {
	d := s.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[session]; c != nil && c.tenant == tenant {
		return s.config.Node
	}
	if holder := d.left[sessionKey{tenant, session}].holder; holder != nil {
		return holder.Node
	}
	return ""
}

// UserOf returns the user of a session that is connected to this node, or lost its
// connection within the resume window. It returns "" for other sessions.
func (s *System) UserOf(tenant, session string) string {
	s.directory.mu.Lock()
	defer s.directory.mu.Unlock()
	return s.directory.userOf(sessionKey{tenant, session})
}

// Knows reports whether a session has its connection here, or lost it within the
// resume window. Any goroutine may call it.
func (s *System) Knows(tenant, session string) bool { return s.directory.knows(tenant, session) }

// Session returns what the connection speaks for. ok is false before connected,
// and when a newer connection has taken over. Any goroutine may call it.
func (c *Conn) Session() (tenant, session, user string, ok bool) {
	if !c.greeted.Load() {
		return c.tenant, "", "", false
	}
	s, ok := c.system.directory.speaker(c)
	return c.tenant, s.Session, s.User, ok
}
