package actors

import (
	"context"
	"math"
	"slices"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// This file serves the clients that see users instead of sessions; see ports.Dialect.ListsUsers.

// readUsers asks the shard to read a channel's users. The request passes through the shard, so
// that it follows the start of the watch that belongs to the connection's subscription.
type readUsers struct {
	conn    *Conn
	id      uint32
	channel string
	self    *clientv1.Member
}

// UsersChanged is like PresenceChanged, but reports the users whose first session has joined the
// channel or whose last session has left it.
func (s *System) UsersChanged(tenant, channel string, joined, left []*clientv1.Member) {
	t := s.topics.find(channelKey{tenant, channel})
	if t == nil {
		return
	}
	r := &presenceChange{topic: t, users: make([]string, 0, len(left)+len(joined))}
	for _, m := range slices.Concat(left, joined) {
		r.users = append(r.users, m.User)
	}
	messages := slices.Concat(leaveMessages(channel, left), joinMessages(channel, joined))
	s.broadcastPresence(r, func(p codec.Protocol) []*clientv1.ServerMessage {
		if s.dialects.listsUsers(p) {
			return messages
		}
		return nil
	})
}

// requestUsers starts reading the users of a channel.
func (c *Conn) requestUsers(e session.ReadPresence) {
	self := &clientv1.Member{Session: c.sessionID, User: c.session.UserIn(e.Channel), Claims: c.session.ClaimsIn(e.Channel), Data: c.session.PermitOf(e.Channel).Data}
	c.shard.send(readUsers{c, e.ID, e.Channel, self})
}

func (s *shard) readUsers(m readUsers) {
	s.system.presence.Users(m.conn.tenant, m.channel, func(members []*clientv1.Member, total, users int, err error) {
		s.send(membersRead{conn: m.conn, id: m.id, channel: m.channel, members: members, total: total, users: users, err: err, self: m.self})
	})
}

// startUserEvents starts sending a subscriber the changes that follow the user list m. It adds
// the subscriber's own user to the list if the presence service has not reported that user yet.
func (s *shard) startUserEvents(m *membersRead) {
	i := slices.IndexFunc(m.conn.slots, func(h topicSlot) bool { return h.topic.key.channel == m.channel })
	if i < 0 {
		return
	}
	if m.self.User != "" && !slices.ContainsFunc(m.members, func(other *clientv1.Member) bool { return other.User == m.self.User }) {
		if len(m.members) == m.total { // a truncated list may omit the user although the count includes it
			m.total++
		}
		m.members, m.users = append(m.members, m.self), m.total
	}
	if h := m.conn.slots[i]; h.watching != 0 {
		t := h.topic.mainTopic()
		if s.userWatchers == nil {
			s.userWatchers = make(map[*topic]map[*Conn]string)
		}
		if s.userWatchers[t] == nil {
			s.userWatchers[t] = make(map[*Conn]string)
		}
		s.userWatchers[t][m.conn] = m.self.User
		if s.system.directory.isBlocked(m.conn.tenant, m.self.User, s.system.clock.Now()) { // the block followed the check of the permit
			m.conn.Kick(cause.Forbidden, 0)
		}
		// The same applies to a logout and to the backend's unsubscribe, which find the connection from now on.
		_ = m.conn.checkSignature(ports.GrantScope{Tenant: m.conn.tenant, User: m.self.User, Channel: m.channel}, nil)
	}
}

// kickMember asks a shard to close the connections that appear as a user in a channel.
type kickMember struct {
	userKey
	code cause.Code
	// openedBefore limits the request to older connections. It is a value of System.clockMillis.
	openedBefore int64
}

// KickMembers closes the connections whose permits name a user, without waiting. The directory does
// not list them under that user. Such calls are rare, so a scan is cheaper than an index.
func (s *System) KickMembers(tenant, user string, code cause.Code) {
	s.kickMembers(kickMember{userKey{tenant, user}, code, math.MaxInt64})
}

// KickEarlierMembers is like KickMembers, but keeps the connections that were opened after the given time.
func (s *System) KickEarlierMembers(tenant, user string, code cause.Code, before time.Time) {
	s.kickMembers(kickMember{userKey{tenant, user}, code, before.Sub(s.start).Milliseconds()})
}

func (s *System) kickMembers(m kickMember) {
	for _, sh := range s.shards {
		if sh.listsUsers() {
			sh.send(m)
		}
	}
	s.kickFinishingMembers(m)
}

func (s *System) kickFinishingMembers(m kickMember) {
	for _, c := range s.writes.members(m.userKey) {
		if c.opened <= m.openedBefore {
			c.Kick(m.code, 0)
		}
	}
}

// listsUsers reports whether the shard has a connection whose dialect lists users. It may be called from any goroutine.
func (s *shard) listsUsers() (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, conns := range s.protocols {
		found = found || conns > 0 && s.system.dialects.listsUsers(codec.Protocol(p))
	}
	return found
}

// findMembers asks a shard for the connections whose permits name a user.
type findMembers struct {
	userKey
	found chan<- []*Conn // has room for the result
}

// addMembers returns conns along with the other connections whose permits name the user.
func (s *System) addMembers(ctx context.Context, conns []*Conn, user userKey) []*Conn {
	for _, sh := range s.shards {
		if !sh.listsUsers() {
			continue
		}
		found := make(chan []*Conn, 1)
		sh.send(findMembers{user, found})
		select {
		case members := <-found:
			for _, c := range members {
				if !slices.Contains(conns, c) {
					conns = append(conns, c)
				}
			}
		case <-sh.done:
		case <-ctx.Done():
		}
	}
	return conns
}

// membersOf returns the connections whose permits name a user, once for each channel.
func (s *shard) membersOf(key userKey) (members []*Conn) {
	for t, users := range s.userWatchers {
		if t.key.tenant != key.tenant {
			continue
		}
		for c, user := range users {
			if user == key.user {
				members = append(members, c)
			}
		}
	}
	return members
}

func (s *shard) kickMember(m kickMember) {
	for _, c := range s.membersOf(m.userKey) {
		if c.opened <= m.openedBefore {
			c.Kick(m.code, 0)
		}
	}
	s.system.kickFinishingMembers(m) // a member may have ended while m was in the mailbox
}

// stopUserEvents undoes startUserEvents.
func (s *shard) stopUserEvents(c *Conn, t *topic) {
	if delete(s.userWatchers[t], c); len(s.userWatchers[t]) == 0 {
		delete(s.userWatchers, t)
	}
}

// pushUsers queues the events of UsersChanged for the subscribers that have received the user list.
func (s *shard) pushUsers(r *presenceChange) {
	for c, self := range s.userWatchers[r.topic] {
		for i, f := range r.frames[c.wire.Index()] {
			if r.users[i] != self && s.put(c, f) != nil {
				break // the connection is closing
			}
		}
	}
}
