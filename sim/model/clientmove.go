package model

import (
	"time"

	"hawser/edge/client/machine"
	clientv1 "hawser/proto/client/v1"
	"hawser/sim/event"
)

// move holds a client's state while the client is switching to another node. The zero value
// means that no switch is in progress.
type move struct {
	attempt int
	next    *socket             // the new socket; nil until a node accepts the connection
	answer  *clientv1.Connected // connect response on the new socket
	late    bool                // the client has timed out waiting for the subscribe responses
}

// askedToMove handles the server's request that the client move to another node. The
// request arrived on socket s.
func (c *client) askedToMove(s *socket, m *clientv1.Move) {
	c.step(machine.MoveRequested{Attempt: s.link.attempt, To: machine.Destination{URL: m.Url, Within: time.Duration(m.WithinMs) * time.Millisecond}})
}

// scheduleTwin makes a hostile client of type "twin-session" periodically open a second
// socket for its session, even though the server did not ask the client to move.
func (c *client) scheduleTwin() {
	const least, more = 10 * time.Second, 20 * time.Second
	c.w.scheduleAfter(least+c.w.upTo(c.rng, more), c.life, func() {
		if c.state == connected && c.move.attempt == 0 {
			c.askedToMove(c.current, &clientv1.Move{WithinMs: 1000})
		}
		c.scheduleTwin()
	})
}

// establishMove handles the connect response from the node that the client is moving to.
func (c *client) establishMove(s *socket, m *clientv1.Connected) {
	if !m.Resumed {
		c.hangUp(s)
		return
	}
	c.move.answer = m
	c.resume = m.ResumeToken
	c.step(machine.Established{Attempt: s.link.attempt})
	c.subscribeAll(s)
	c.w.scheduleAfter(commandTimeout, s.near, func() {
		if s == c.move.next {
			c.move.late = true
			c.checkMoveReady()
		}
	})
	c.checkMoveReady()
}

// checkMoveReady notifies the state machine when the new socket can replace the old socket.
// Normally, all subscribe responses must have arrived on the new socket. The switch also
// happens if those responses time out or the old socket closes.
func (c *client) checkMoveReady() {
	s := c.move.next
	if s == nil || c.move.answer == nil {
		return
	}
	for _, sub := range c.subs {
		if p := s.link.phases[sub]; !c.current.link.over && !c.move.late && (p == idle || p == requested) {
			return
		}
	}
	c.step(machine.MoveReady{Attempt: s.link.attempt})
}

// takeOver finishes moving the client to another node by replacing the current socket with
// the new socket.
func (c *client) takeOver(within time.Duration) {
	old, m := c.current, c.move
	c.current, c.attempt, c.move = m.next, m.attempt, move{}
	c.storeSession(c.current, m.answer)
	c.emit(event.Event{Kind: event.Moved, Session: c.session, Node: c.node, N: c.generation})
	if old.link.health.GetOn() != c.current.link.health.GetOn() {
		c.emitHealth()
	}
	c.posts.flush(c)
	if !old.link.over && c.crowd.Kind != "twin-session" { // a "twin-session" client waits for the node to close the old socket
		c.retireSocket(old, min(within, commandTimeout))
	}
}

// retireSocket closes a replaced socket once its pending commands have completed or the
// timeout expires.
func (c *client) retireSocket(s *socket, within time.Duration) {
	const look = 20 * time.Millisecond
	if within > 0 && c.posts.hasPending(s) {
		c.w.scheduleAfter(look, s.near, func() { c.retireSocket(s, within-look) })
		return
	}
	c.hangUp(s)
}
