package actors

import (
	"cmp"
	"math"
	"slices"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
)

// pendingMove is the state of a connection whose client was asked to move to another node.
type pendingMove struct {
	deadline int64 // when to close the connection, in System.clockMillis
	url      string
	move     *clientv1.Move // the move request to resend; nil if resending is disabled
	resendAt int64          // when to resend the request, in System.clockMillis
	interval int64          // current resend interval in milliseconds
}

// moveBackoff is the delay before a move request is resent. The delay doubles
// after each resend. Requests are resent because the client may still have been connecting,
// or its attempt to move may have failed.
var moveBackoff = backoff.Policy{First: 2 * time.Second, Max: math.MaxInt64}

// Move asks the client to reconnect to another node. The connection works normally until a
// newer connection takes over the session. After the takeover, the old connection only
// delivers publications. The client closes the old connection when the move is complete. If
// the client does not, the node closes the connection after m.WithinMs milliseconds, plus
// or minus Config.TickInterval. The close cause is cause.Moved in both cases.
//
// The move is a gap on the channels without history.
//
// A second call replaces the first request. Move does nothing if the session is not open
// yet. It may be called from any goroutine. The caller must not modify m afterward.
//
// If the client cannot move, Move closes the connection with cause.Moved, so the caller must
// spread its calls over time.
func (c *Conn) Move(m *clientv1.Move) {
	if !c.CanMove() {
		c.Kick(cause.Moved, 0)
		return
	}
	c.requestMove(session.Move{Move: c.adaptMove(m)})
}

// Invite is like Move, but the client may decline. The connection stays open if the client
// ignores the request or cannot move.
func (c *Conn) Invite(m *clientv1.Move) {
	if c.CanMove() {
		c.requestMove(session.Move{Move: c.adaptMove(m), Stay: true})
	}
}

// CanMove reports whether the client's protocol has move requests. Dialects do not.
func (c *Conn) CanMove() bool { return !c.wire.Protocol.IsDialect() }

// UsesSDK reports whether the client has introduced itself as one of hawser's SDKs, which follow every move
// request. It may be called from any goroutine once Session has returned true.
func (c *Conn) UsesSDK() bool { return c.CanMove() && c.session.UsesSDK() }

// KeepsURL reports whether the client must move by reconnecting to its original URL.
func (c *Conn) KeepsURL() bool { return c.keepsURL }

// adaptMove returns m unchanged unless the client must reconnect to its original URL. In
// that case, it returns a copy of m with the URL removed. It never modifies m, which other
// connections may share.
func (c *Conn) adaptMove(m *clientv1.Move) *clientv1.Move {
	if !c.keepsURL {
		return m
	}
	return &clientv1.Move{Node: m.GetNode(), WithinMs: m.GetWithinMs(), Reason: m.GetReason()}
}

// Moving reports whether the client has been asked to move to another node.
func (c *Conn) Moving() bool {
	c.shard.mu.Lock()
	defer c.shard.mu.Unlock()
	_, moving := c.shard.moves[c]
	return moving
}

// awaitMove records the deadline for c's client to move to another node. The connection's
// actor calls it, so it always runs before the shard handles c's detach message and removes
// the deadline.
func (s *shard) awaitMove(c *Conn, e session.AwaitMove) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, again := s.moves[c]; !again {
		s.system.moving.Add(1)
	}
	now, pause := s.system.clockMillis(), moveBackoff.First.Milliseconds()
	s.moves[c] = pendingMove{now + e.Within.Milliseconds(), e.URL, e.Move, now + pause, pause}
}

// endMove removes c's pending move request, if any. The caller must hold s.mu.
func (s *shard) endMove(c *Conn) {
	if _, moving := s.moves[c]; moving {
		delete(s.moves, c)
		s.system.moving.Add(-1)
	}
}

// findOverdue adds a sweepAction for each move request that has passed its deadline or is
// due to be resent. The caller must hold s.mu.
func (s *shard) findOverdue(millis int64) {
	begin := len(s.actions)
	for c, d := range s.moves {
		switch {
		case millis >= d.deadline:
			s.actions = append(s.actions, sweepAction{conn: c, code: cause.Moved, url: d.url})
		case d.move != nil && millis >= d.resendAt:
			s.actions = append(s.actions, sweepAction{conn: c, move: d.move})
			d.interval = moveBackoff.Next(time.Duration(d.interval) * time.Millisecond).Milliseconds()
			d.resendAt = millis + d.interval
			s.moves[c] = d
		}
	}
	slices.SortFunc(s.actions[begin:], func(a, b sweepAction) int { return cmp.Compare(a.conn.slot, b.conn.slot) })
}

// Disconnect is like Kick, but also sends the client a URL. The client uses that URL only
// for its next connection attempt. A draining node calls Disconnect for clients that
// ignored their move requests.
func (c *Conn) Disconnect(code cause.Code, retryAfter time.Duration, url string) {
	c.send(session.Disconnect{Code: code, RetryAfter: retryAfter, URL: url})
}

// Cause returns the reason why the connection ended. The second result is false while the
// connection is open. Cause may be called from any goroutine.
func (c *Conn) Cause() (code cause.Code, ended bool) {
	if !c.stopped.Load() {
		return 0, false
	}
	return c.session.Cause(), true // the cause is immutable once the actor has stopped
}

// rejectResume checks whether Deps.RejectsResume forbids resuming the given session. If so,
// it closes c and returns true. The session is left unchanged, so a client that is moving
// between nodes keeps its previous connection.
func (c *Conn) rejectResume(state ports.ResumeState) bool {
	s := c.system
	if state.Session == "" || s.rejectsResume == nil ||
		!s.rejectsResume(state.Session, state.Node == s.config.Node, s.HasSession(c.tenant, state.Session)) {
		return false
	}
	c.send(session.Disconnect{Code: cause.Moved, RetryAfter: s.config.RetryAfter})
	return true
}
