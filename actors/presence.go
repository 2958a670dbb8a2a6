package actors

import (
	"slices"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// These messages carry presence events and member lists to a shard.
type (
	// presenceChange carries the encoded join, leave and member events of a channel.
	presenceChange struct {
		topic  *topic
		frames [ports.WireCount][]*outbox.Frame // indexed by Wire.Index
		users  []string                         // the user that each frame is about; nil unless the events come from UsersChanged
	}
	// membersRead carries the member list that readPresence requested.
	membersRead struct {
		conn    *Conn
		id      uint32
		channel string
		members []*clientv1.Member
		total   int
		users   int
		err     error
		self    *clientv1.Member // the connection's own member; nil unless the list contains users
	}
)

// PresenceChanged sends a channel's join, leave and member events to the local clients
// that requested them. All calls for one channel must come from the same goroutine. Like
// Deliver, it may block if a shard is behind.
func (s *System) PresenceChanged(tenant, channel string, joined, left, updated []*clientv1.Member) {
	t := s.topics.find(channelKey{tenant, channel})
	if t == nil {
		return
	}
	leaves, joins := leaveMessages(channel, left), joinMessages(channel, joined)
	var updates []*clientv1.ServerMessage
	for _, m := range updated {
		updates = append(updates, memberMessage(0, channel, m))
	}
	s.broadcastPresence(&presenceChange{topic: t}, func(p codec.Protocol) []*clientv1.ServerMessage {
		switch {
		case s.dialects.listsUsers(p):
			return nil
		case p.IsDialect() && !shareSession(joined, left): // these clients reconnect with a new session, and their user must not appear to leave
			return slices.Concat(joins, leaves, updates)
		}
		return slices.Concat(leaves, joins, updates) // send leave events first, so that a member that left and rejoined is still listed
	})
}

// shareSession reports whether a session occurs in both lists.
func shareSession(a, b []*clientv1.Member) bool {
	if len(b) == 0 {
		return false
	}
	inA := make(map[string]bool, len(a))
	for _, m := range a {
		inA[m.Session] = true
	}
	return slices.ContainsFunc(b, func(m *clientv1.Member) bool { return inA[m.Session] })
}

func joinMessages(channel string, joined []*clientv1.Member) (all []*clientv1.ServerMessage) {
	for _, m := range joined {
		all = append(all, joinMessage(channel, m))
	}
	return all
}

func leaveMessages(channel string, left []*clientv1.Member) (all []*clientv1.ServerMessage) {
	for _, m := range left {
		all = append(all, leaveMessage(channel, m))
	}
	return all
}

// broadcastPresence encodes the messages for each wire format that the topic's subscribers use,
// and passes r to their shards.
func (s *System) broadcastPresence(r *presenceChange, messagesFor func(codec.Protocol) []*clientv1.ServerMessage) {
	d := s.delayedPresence.find(r.topic.key)
	if d == nil {
		s.encodeAndSendPresence(r, messagesFor)
		return
	}
	s.delayedPresence.add(d, func() {
		if r.topic = s.topics.find(r.topic.key); r.topic != nil { // the topic is replaced if its broker subscription fails
			s.encodeAndSendPresence(r, messagesFor)
		}
	})
}

func (s *System) encodeAndSendPresence(r *presenceChange, messagesFor func(codec.Protocol) []*clientv1.ServerMessage) {
	t := r.topic
	for i := range r.frames {
		if !t.usesWire(i, t.viewList()) {
			continue
		}
		w := ports.WireAt(i)
		for _, m := range messagesFor(w.Protocol) {
			r.frames[i] = append(r.frames[i], s.encoder.Message(w, m))
		}
	}
	for i := range s.shards {
		if t.subscribersIn(i) > 0 {
			s.shards[i].sendPresence(r)
		}
	}
}

func joinMessage(channel string, m *clientv1.Member) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Join{Join: &clientv1.Join{Channel: channel, Member: m}}}
}

func leaveMessage(channel string, m *clientv1.Member) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Leave{Leave: &clientv1.Leave{Channel: channel, Member: m}}}
}

func memberMessage(id uint32, channel string, m *clientv1.Member) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Member{Member: &clientv1.MemberChanged{Channel: channel, Member: m}}}
}

// sendPresence queues a presence change for the shard. It blocks while maxBacklog
// publications and presence changes are waiting.
func (s *shard) sendPresence(r *presenceChange) {
	select {
	case s.credits <- struct{}{}:
		s.send(r)
	case <-s.done:
	}
}

// pushPresence queues a presenceChange for each subscriber that is watching the channel's
// presence.
func (s *shard) pushPresence(r *presenceChange) {
	<-s.credits
	if r.users != nil {
		s.pushUsers(r)
		return
	}
	for _, c := range s.watchers[r.topic] {
		for _, f := range r.frames[c.wire.Index()] {
			if s.put(c, f) != nil {
				break // the connection is closing
			}
		}
	}
}

// prepareWatch starts the presence watch of a pending subscription that requests presence events.
// See ports.Presence.PrepareWatch.
func (c *Conn) prepareWatch(channel string, attempt uint32, ready func()) (waits bool) {
	p := c.system.presence
	return p != nil && c.session.WillWatch(channel, attempt) && p.PrepareWatch(c.tenant, channel, ready)
}

// awaitWatch reports whether a subscription must wait for its presence watch, so that the client
// receives every join and leave after its reply. If so, the connection receives e again later.
func (c *Conn) awaitWatch(e session.Acquired) (waits bool) {
	return e.Err == nil && c.session.WillWatch(e.Channel, e.Attempt) && c.prepareWatch(e.Channel, e.Attempt, func() { c.send(e) })
}

// watchIfRequested starts sending presence join and leave events to a new subscriber if the
// subscriber requested them.
func (s *shard) watchIfRequested(m join) {
	if m.watch && s.system.presence != nil {
		s.watchPresence(m.conn, m.topic)
	}
}

// watchPresence adds c to the subscribers that receive presence join and leave events. It
// must be called after the "subscribed" message has been queued.
func (s *shard) watchPresence(c *Conn, t *topic) {
	h := c.slotOf(t)
	t = t.mainTopic()
	s.watchers[t] = append(s.watchers[t], c)
	if h != nil {
		h.watching = int32(len(s.watchers[t]))
	}
	if len(s.watchers[t]) == 1 {
		s.system.presence.Watch(t.key.tenant, t.key.channel)
	}
}

// unwatchPresence removes a subscriber from the list of connections that receive the
// topic's presence events, if the subscriber is in that list. The last entry in the list
// takes its place.
func (s *shard) unwatchPresence(h topicSlot) {
	if h.watching == 0 {
		return
	}
	t := h.topic.mainTopic()
	list := s.watchers[t]
	s.stopUserEvents(list[h.watching-1], t)
	last := len(list) - 1
	moved := list[last]
	list[h.watching-1], list[last] = moved, nil
	if to := moved.slotOf(t); to != nil {
		to.watching = h.watching
	}
	if s.watchers[t] = list[:last]; last == 0 {
		delete(s.watchers, t)
		s.system.presence.Unwatch(h.topic.key.tenant, h.topic.key.channel)
	}
}

// slotOf returns c's topicSlot for t or for a view of t. It returns nil if c is not
// subscribed to either. Only the shard actor calls it.
func (c *Conn) slotOf(t *topic) *topicSlot {
	for i := range c.slots {
		if own := c.slots[i].topic; own == t || own.mainTopic() == t {
			return &c.slots[i]
		}
	}
	return nil
}

// replyPresence sends the reply to a presence command. The reply stays in order with the
// channel's join and leave events.
func (s *shard) replyPresence(m membersRead) {
	s.outstanding.complete(m.conn, session.ReadPresence{ID: m.id}.Awaits())
	m.conn.send(session.PresenceRead{})
	if m.err != nil {
		s.reply(m.conn, session.ErrorMessageFor(m.id, m.err))
		return
	}
	if m.self != nil {
		s.startUserEvents(&m)
	}
	// A list of a thousand members and their claims can exceed the outbox limit.
	if m.conn.replyLarge(&clientv1.ServerMessage{Id: m.id, Body: &clientv1.ServerMessage_Presence{
		Presence: &clientv1.Presence{Channel: m.channel, Members: m.members, Total: uint32(m.total), Users: uint32(m.users)}}}) {
		s.scheduleFlush(m.conn)
	}
}

// enterPresence adds c's session to the members of the given channel. If channel is empty,
// it adds the session to the user's list of sessions instead.
func (c *Conn) enterPresence(channel string, claims, data []byte) {
	if p := c.system.presence; p != nil {
		user := c.user // the session learns a signed-in user later
		if channel != "" {
			user = c.session.UserIn(channel)
		}
		enter := p.EnterUnsigned
		if c.wire.Protocol.IsDialect() { // a translator passes on only the data that a backend has signed
			enter = p.Enter
		}
		enter(c.tenant, channel, c.sessionID, user, claims, data, c.generation)
	}
}

// confirmMember replies to a member command. It reports whether the caller must flush the
// socket.
func (c *Conn) confirmMember(e session.ConfirmMember) (flush bool) {
	return c.reply(memberMessage(e.ID, e.Channel, &clientv1.Member{Session: c.sessionID, User: c.session.UserIn(e.Channel), Claims: e.Claims, Data: e.Data}))
}

// leavePresence undoes enterPresence.
func (c *Conn) leavePresence(channel string, forGood bool) {
	if p := c.system.presence; p != nil && c.sessionID != "" {
		p.Leave(c.tenant, channel, c.sessionID, c.user, c.generation, forGood)
	}
}

// readPresence reads the members of a channel.
func (c *Conn) readPresence(e session.ReadPresence) {
	done := func(members []*clientv1.Member, total, users int, err error) {
		c.shard.send(membersRead{c, e.ID, e.Channel, members, total, users, err, nil})
	}
	switch p := c.system.presence; {
	case p == nil:
		done(nil, 0, 0, errNoPresence)
	case c.system.dialects.listsUsers(c.wire.Protocol):
		c.requestUsers(e)
	default:
		p.Members(c.tenant, e.Channel, done)
	}
}

// isFinalCause reports whether the given close cause means that the session will not be
// resumed.
func isFinalCause(code cause.Code) bool {
	return code == cause.ClientClosed || code == cause.Kicked || code == cause.TenantRemoved
}

// Evict closes the given session's connection with cause.SessionLimit. It is called when
// newer sessions put the user over the session limit. It may be called from any goroutine.
// The cause is not "replaced", after which a client might reconnect and end the next oldest session.
func (s *System) Evict(tenant, session string) {
	if c := s.directory.session(tenant, session); c != nil {
		c.Kick(cause.SessionLimit, 0)
	}
}
