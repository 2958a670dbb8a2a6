package client

import (
	"context"
	"fmt"
	"os"

	"hawser/edge/client/httpstream"
	"hawser/edge/client/machine"
)

// This file applies the state machine's rules for a stalled connection, whose pong is late.

// stallPongs is how long a stalled connection is kept, as a multiple of the server's pong timeout.
const stallPongs = 4

// errStalled is the reason for the loss of a stalled connection that the client has given up.
var errStalled = fmt.Errorf("no response to a ping: %w", os.ErrDeadlineExceeded)

// stalled is a connection that the client keeps while it reconnects.
type stalled struct {
	socket  *socket
	attempt *running
	way     httpstream.Way // Client.way before the stall
}

// reportStall tells the state machine that the pong on s is late. It returns false if s must be
// closed instead of kept.
func (c *Client) reportStall(s *socket) bool {
	c.post(machine.Stalled{Attempt: s.attempt})
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.isStalled
}

// keepStalled makes commands wait, and plans the next attempt as if the current connection had timed
// out. It must be called on the run goroutine.
func (c *Client) keepStalled() {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.socket
	c.stalled, c.held = stalled{s, c.first, c.way}, true
	if s == nil { // it has just ended, and its Lost event follows
		return
	}
	s.isStalled = true
	c.avoidNode(s)
	if !s.streams {
		c.way.Ended(s.silenceDoubt())
	}
	c.cfg.Logger.Info("client is opening a second connection because a pong is late", "node", c.session.Node)
}

// resumeStalled ends the attempt in progress, and undoes keepStalled. It must be called on the run goroutine.
func (c *Client) resumeStalled() {
	old := c.stalled
	c.retry.Stop()
	if c.first != old.attempt {
		c.first.end()
	}
	c.first, c.stalled = old.attempt, stalled{}
	c.mu.Lock()
	c.way, c.placeFailed = old.way, false
	c.groups.route().round = nil
	c.groups.reset(c.groups.active)
	if s := old.socket; s != nil {
		s.isStalled = false
		c.groups.route().recordResponse(s.place, c.session.Node)
	}
	c.mu.Unlock()
	c.releaseCommands()
}

// dropStalled closes the stalled connection. It sends no close frame, which would end the session if
// it reached the node before the takeover. It must be called on the run goroutine.
func (c *Client) dropStalled(replaced bool) {
	s := c.stalled.socket
	c.stalled = stalled{}
	if s != nil {
		s.mute.Store(true)
		c.sessions.Go(s.closeNow)
		c.detach(s)
	}
	if !replaced {
		return // a state change follows, which releases the commands
	}
	c.mu.Lock()
	c.socket.isSuccessor, c.socket.isRestoring = true, true
	c.stats.Moves++
	c.cfg.Logger.Info("client replaced a connection whose pong was late", "node", c.session.Node)
	c.mu.Unlock()
	c.releaseCommands()
}

// restoreSubscriptions subscribes on s, which has replaced a stalled socket, and only then lets the
// waiting commands follow. A client therefore receives what it has published during the stall.
func (c *Client) restoreSubscriptions(ctx context.Context, s *socket) {
	_, _, _ = c.syncSubscriptions(ctx, s, false) // serve sends any remaining commands, and notices the end of s
	c.mu.Lock()
	defer c.mu.Unlock()
	s.isRestoring = false
	c.wakeWaiters()
}
