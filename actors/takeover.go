package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/names"
)

// HandleTakeover processes a notification that a connection on another node has taken over
// a session. If this node has an older connection for the session, that connection is
// closed with cause.Replaced. However, a connection that was asked to move stays open and
// keeps delivering publications.
//
// The remote connection may turn out to be older than the local connection, or a third node
// may be known to have a connection too. In both cases, the node with the older connection
// is notified through Deps.Fence. Exactly one connection eventually remains, regardless of
// the order of the messages. HandleTakeover may be called from any goroutine.
func (s *System) HandleTakeover(t ports.Takeover) {
	if t.Node == s.config.Node || names.CheckTenant(t.Tenant) != nil {
		return // the notification came from this node, or the tenant is invalid
	}
	key := sessionKey{t.Tenant, t.Session}
	ours, to, owner := s.directory.resolveTakeover(key, takeoverRankOf(t), s.config.Node, s.clock.Now())
	if ours != nil {
		ours.send(session.Fenced{})
	}
	s.sendTakeover(to, key, owner)
}

// ConfirmTakeover records that another node has acknowledged a session takeover, so that
// the notification is no longer resent. It may be called from any goroutine.
func (s *System) ConfirmTakeover(by string, t ports.Takeover) { s.unconfirmed.confirm(by, t) }

// sendTakeover notifies the given node that a new connection owns a session. It does
// nothing if the node name is empty or is the local node's own name.
func (s *System) sendTakeover(to string, key sessionKey, owner takeoverRank) {
	if to == "" || to == s.config.Node || s.fence == nil {
		return
	}
	t := owner.takeoverOf(key)
	s.unconfirmed.add(to, t, s.clock.Now())
	s.fence.Takeover(to, t)
}

// resendTakeovers resends the takeover notifications that other nodes have not confirmed.
func (s *System) resendTakeovers(now time.Time) {
	for _, t := range s.unconfirmed.dueRetries(now) {
		s.fence.Takeover(t.to, t.Takeover)
	}
}

// resolveTakeover compares the rank of a remote connection, "theirs", with the rank of the
// session's recorded owner. If the remote connection is newer, it becomes the recorded
// owner. The conn result is the local connection that lost the session, or nil. If a node
// name is returned, the caller must notify that node of the session's owner.
func (d *directory) resolveTakeover(key sessionKey, theirs takeoverRank, self string, now time.Time) (conn *Conn, to string, owner takeoverRank) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[key.session]; c != nil && c.tenant == key.tenant {
		ours := c.rank(self)
		if !ours.isBelow(theirs) {
			return nil, theirs.Node, ours
		}
		d.markAbsent(key, &theirs, now)
		d.supersede(c)
		return c, "", takeoverRank{}
	}
	absent := d.absent[key] // may be zero after a restart; record the takeover anyway, because a client may use this node's resume token twice
	switch {
	case absent.holder == kicked:
		return nil, "", takeoverRank{}
	case absent.holder == nil:
		d.markAbsent(key, &theirs, now)
		return nil, "", takeoverRank{}
	case absent.holder.isBelow(theirs):
		third := *absent.holder
		d.markAbsent(key, &theirs, now)
		if third.Node == theirs.Node {
			return nil, "", takeoverRank{}
		}
		return nil, third.Node, theirs
	case absent.holder.Node == theirs.Node:
		return nil, "", takeoverRank{}
	}
	return nil, theirs.Node, *absent.holder
}

// rank returns the value that orders c among the connections of its session. The caller
// must be the connection's actor or hold directory.mu.
func (c *Conn) rank(node string) takeoverRank {
	return takeoverRank{Generation: c.generation, Since: c.since, Node: node}
}

// announceTakeover notifies the given node that c is now the owner of c's session.
func (s *System) announceTakeover(c *Conn, node string) {
	s.sendTakeover(node, c.key(), c.rank(s.config.Node))
}

// HasSession reports whether the given session is connected to this node.
func (s *System) HasSession(tenant, session string) bool {
	return s.directory.session(tenant, session) != nil
}

// NodeOf returns the node that hosts the given session. This is either the local node or
// the node that took the session over within the resume window. NodeOf returns "" if the
// node is unknown.
func (s *System) NodeOf(tenant, session string) string {
	d := s.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[session]; c != nil && c.tenant == tenant {
		return s.config.Node
	}
	if holder := d.absent[sessionKey{tenant, session}].holder; holder != nil {
		return holder.Node
	}
	return ""
}

// UserOf returns the user of the given session. It returns "" unless the session is
// connected to this node or was connected to it within the resume window.
func (s *System) UserOf(tenant, session string) string {
	s.directory.mu.Lock()
	defer s.directory.mu.Unlock()
	return s.directory.userOf(sessionKey{tenant, session})
}

// HasRecentSession reports whether the given session is connected to this node or was
// connected to it within the resume window. It may be called from any goroutine.
func (s *System) HasRecentSession(tenant, session string) bool {
	return s.directory.hasRecent(tenant, session)
}

// Session returns the connection's tenant, session id and user. The last result is false
// before the session opens and after a newer connection has taken the session over. This
// method may be called from any goroutine.
func (c *Conn) Session() (tenant, session, user string, ok bool) {
	if !c.established.Load() {
		return c.tenant, "", "", false
	}
	s, ok := c.system.directory.sessionRef(c)
	return c.tenant, s.Session, s.User, ok
}

// takeoverRank orders the connections of a session across nodes. The most recent connection
// owns the session.
//
// The generation alone is not enough to order the connections. A client that missed the
// reply to its connect command retries with the same resume token, so both connections have
// the same generation. Meanwhile, the first node may not have detected that its connection
// is dead. Ranks therefore compare connect times. A connect time is always later than the
// time in the resume token, so clock skew matters only between connections that used the
// same token.
type takeoverRank struct {
	Generation uint64
	Since      int64 // connect time, in Unix milliseconds
	Node       string
}

// takeoverRankOf returns the rank of the connection that took over the session in t.
func takeoverRankOf(t ports.Takeover) takeoverRank {
	return takeoverRank{t.Generation, t.Since, t.Node}
}

// takeoverOf returns the notification that the connection with rank r owns a session.
func (r takeoverRank) takeoverOf(key sessionKey) ports.Takeover {
	return ports.Takeover{Tenant: key.tenant, Session: key.session, Generation: r.Generation, Since: r.Since, Node: r.Node}
}

// isBelow reports whether r has a lower rank than the argument.
func (r takeoverRank) isBelow(other takeoverRank) bool {
	return r.Since < other.Since || r.Since == other.Since && r.Node < other.Node
}

// reportSuperseded passes on the resume token of a client that was given a new session.
func (s *System) reportSuperseded(c *Conn, token string) {
	if fence, ok := s.fence.(ports.TokenFence); ok && token != "" {
		fence.Supersede(c.tenant, c.user, token)
	}
}

// CloseSuperseded ends the session of a client that has started a new session in another cluster.
// The token identifies the client's old connection, so a later connection of the same session is not
// affected. CloseSuperseded reports whether it found the connection, and may be called from any
// goroutine.
//
// The cause is Kicked, because Replaced would tell the backend that the session is still online.
func (s *System) CloseSuperseded(token ports.ResumeState) bool {
	d := s.directory
	d.mu.Lock()
	c := d.sessions[token.Session]
	found := c != nil && c.tenant == token.Tenant && c.generation <= token.Generation
	if found {
		d.markAbsent(c.key(), kicked, s.clock.Now())
	}
	d.mu.Unlock()
	if found {
		c.send(session.Disconnect{Code: cause.Kicked, KeepsWrites: true})
	}
	return found
}
