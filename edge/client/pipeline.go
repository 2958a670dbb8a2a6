package client

import (
	"context"
	"time"
)

// A reconnecting client sends its subscribe commands without waiting for the response to connect, which saves a round trip.
// The server queues up to maxOwnRequests commands until it has accepted the connection.

// beginPipeline reports whether subscribe commands may follow the connect command on s at once, and
// prepares s for them. They need the limits of the previous connection. Only the first socket after
// that connection uses those limits, so a server that rejects the client receives the commands once.
func (c *Client) beginPipeline(r *round, s *socket) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasOtherSocket := r.move || c.socket != nil
	if c.lastLimits == nil || hasOtherSocket || s.streams || c.cfg.Login != nil || len(c.subs) == 0 {
		return false
	}
	s.setLimits(*c.lastLimits, false)
	s.announced = make(chan struct{})
	c.joining, c.lastLimits = s, nil
	return true
}

// pipelineSubscriptions sends the subscribe commands that need neither a token nor a page of history first.
// The session goroutine sends all other commands after the server has accepted the connection.
func (c *Client) pipelineSubscriptions(ctx context.Context, s *socket) {
	var due []request
	now := time.Now()
	c.mu.Lock()
	subs, _ := c.pendingSubscriptions(s, false, now)
	room := s.commandBudget(now)
	for _, sub := range subs {
		if len(due) < room && sub.granted && s.nextKind(sub, now) == ownChannel {
			due = append(due, c.buildRequest(s, sub, ownChannel))
		}
	}
	c.mu.Unlock()
	_ = s.sendRequests(ctx, due) // the connect command fails for the same reason
}

// awaitAnnouncement holds back the responses to pipelined commands until the client has reported the
// Connected state. It runs on readLoop.
func (s *socket) awaitAnnouncement() {
	if s.announced == nil {
		return
	}
	select {
	case <-s.announced:
	case <-s.quit:
	}
}
