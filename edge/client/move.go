package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/wakeup"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

// handleMove handles the server's request to move to another node. It runs on readLoop. A
// request with an unusable URL is safe to ignore, because the server will close the
// connection if the move is mandatory.
func (c *Client) handleMove(s *socket, m *clientv1.Move) {
	if _, err := c.defaultTarget().withEndpoint(m.Url); err != nil {
		c.cfg.Logger.Info("client ignored a request to move to another node because the URL is invalid", "err", err)
		return
	}
	c.post(machine.MoveRequested{
		Attempt: s.attempt,
		To:      machine.Destination{URL: m.Url, Node: m.Node, Within: durationFromMillis(uint64(m.WithinMs))},
	})
}

// planMove returns the URLs to try when moving to another node. It must be called on the
// run goroutine.
func (c *Client) planMove(to machine.Destination) *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	if to.Failback {
		return c.groups.planFailback(to.Group)
	}
	rt := c.groups.route()
	from := departure{url: rt.order[0], node: c.session.Node}
	if s := c.socket; s != nil {
		from.url, from.degraded = s.place, blocksDelivery(s.health.On, s.health.Reason)
	}
	if to.Upgrade {
		return &round{queue: []target{from.url}, move: true, upgrade: true}
	}
	var named *target
	if t, err := rt.order[0].withEndpoint(to.URL); to.URL != "" && err == nil {
		named = &t
	}
	return rt.planMove(from, named, to.Node, c.rand)
}

// arrival describes the server's request to move to another node. It is stored with the
// socket that the client opened in response.
type arrival struct {
	round *round
	goal  machine.Destination
	until time.Time // when the request to move to another node expires
}

// continueMove tries the remaining URLs during a move to another node. It is called if the
// previous attempt reached a degraded node, or reached the node that the client was asked
// to leave. The socket s comes from that attempt. The old connection no longer accepts
// commands, so s becomes the current socket before the next attempt.
func (c *Client) continueMove(s *socket) {
	a := s.arrival
	c.mu.Lock()
	more := a.round != nil && len(a.round.queue) > 0 && time.Now().Before(a.until)
	c.mu.Unlock()
	if more {
		a.goal.Continued = true
		c.post(machine.MoveRequested{Attempt: s.attempt, To: a.goal})
	}
}

// runMove opens and serves a connection that replaces the current connection. The move
// fails if the new connection ends before the client has switched to it.
func (c *Client) runMove(
	ctx context.Context,
	d machine.StartMove,
	r *round,
	retired <-chan time.Duration,
) *DisconnectError {
	if err := c.renewToken(ctx, TokenReason(d.Token)); err != nil {
		return tokenFailure(err)
	}
	s, answer, lost := c.open(ctx, r, d.Attempt, func(s *socket) {
		s.arrival = arrival{r, d.To, time.Now().Add(d.To.Within)}
		c.holdCommands(ctx)
	})
	if lost != nil {
		return lost
	}
	stop := context.AfterFunc(c.kill, s.closeNow)
	defer stop()
	if !c.admitUser(s, answer) {
		return userChangedError()
	}
	if !c.setJoining(s, answer) {
		s.closeGracefully(cause.ClientClosed, "", closeTimeout)
		s.wait()
		lost = lostPeer(fmt.Errorf("%s did not resume the session", s.place.addr()))
		c.recordFailure(r, s.place, lost)
		return c.endAttempt(ctx, r, lost, 0)
	}
	defer c.detach(s)
	defer c.recordEnd(s)
	defer s.wait()
	c.post(machine.Established{Attempt: d.Attempt, Resumed: answer.Resumed})
	if answer.Node == r.from && answer.Node != d.To.Node {
		c.continueMove(s)
	}
	if err := c.catchUp(ctx, s); err != nil {
		return err
	}
	c.postEvent(posted{event: machine.MoveReady{Attempt: d.Attempt}, take: func() { c.takeOver(s, answer) }})
	c.notifyMove(s)
	return c.learnLimits(s, c.serve(ctx, s, c.recordExpiry(s, answer.ExpiresMs), retired))
}

// holdCommands delays new commands while the client moves to another node. The server
// rejects commands on the old connection as soon as it accepts the new connection.
func (c *Client) holdCommands(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() == nil { // otherwise, the run goroutine has already canceled this move
		c.held = true
	}
}

// releaseCommands lets commands use the current connection again after a move to another
// node has failed.
func (c *Client) releaseCommands() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = false
	c.wakeWaiters()
	if c.socket != nil {
		wakeup.Send(c.socket.nudge)
	}
}

// setJoining makes the client send subscription commands on s, the socket to the node that
// it is moving to. It returns false if s started a new session even though the current
// session is still alive. A failback always starts a new session.
func (c *Client) setJoining(s *socket, answer *clientv1.Connected) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := s.arrival.round
	if s.era != c.era {
		return false
	}
	if r.failback {
		c.groups.reset(r.group)
	} else if c.resumeToken != "" && !answer.Resumed {
		return false
	}
	c.resumeToken = answer.ResumeToken
	c.joining = s
	c.groups.route().recordConnection(r, s.place, answer.Node)
	for _, sub := range c.leaving { // the new node never had these subscriptions
		close(sub.left)
	}
	c.leaving = nil
	return true
}

// catchUp restores all subscriptions on s. It waits until the server has responded to every
// subscribe command. It stops early if the old connection ends or CommandTimeout expires.
// Any remaining subscriptions are then restored the same way as after a reconnect.
func (c *Client) catchUp(ctx context.Context, s *socket) *DisconnectError {
	most := time.NewTimer(c.cfg.CommandTimeout)
	defer most.Stop()
	rate := stoppedTimer()
	defer rate.Stop()
	before := c.inUse()
	isReady := func() bool { return before == nil || c.caughtUp(s) }
	for {
		// An error means that s or ctx has ended, which the select below detects.
		pause, _, err := c.syncSubscriptions(ctx, s, false)
		if err == nil && isReady() {
			return nil
		}
		if pause > 0 {
			rate.Reset(pause)
		}
		var gone <-chan struct{}
		if before != nil {
			gone = before.ended
		}
		select {
		case <-s.nudge:
		case <-rate.C:
		case <-gone:
			before = nil
		case <-most.C:
			before = nil
		case <-s.ended:
			return s.err
		case <-ctx.Done():
			s.closeGracefully(cause.ClientClosed, "", closeTimeout)
			return s.err
		}
	}
}

func (c *Client) inUse() *socket {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.socket
}

// caughtUp reports whether the server has responded to every subscribe command on s.
func (c *Client) caughtUp(s *socket) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, sub := range c.subs {
		isWaiting := s.phases[sub] == idle || s.phases[sub].isPending()
		// Do not delay commands while a subscription loads several pages of history.
		if isWaiting && !sub.past.isLongOn(s) {
			return false
		}
	}
	return true
}

// takeOver makes s the current socket.
func (c *Client) takeOver(s *socket, answer *clientv1.Connected) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.socket, c.joining, c.held = s, nil, false
	c.session, c.groups.active = sessionOf(answer), c.groups.current
	c.stats.Moves++
	c.wakeWaiters()
	c.cfg.Logger.Info("client moved to another node", "node", answer.Node)
}

// retireSocket closes a replaced socket once its pending commands have completed. It waits
// for at most the given duration, after which the server would close the socket anyway.
func (c *Client) retireSocket(ctx context.Context, s *socket, within time.Duration) *DisconnectError {
	most := time.NewTimer(within)
	defer most.Stop()
	select {
	case <-s.drain():
	case <-most.C:
	case <-s.ended:
	case <-ctx.Done():
	case <-c.life.Done():
	}
	s.closeGracefully(cause.ClientClosed, "", closeTimeout)
	return s.err
}

// explainEnd returns the error for calls that were pending when s closed. It runs on
// readLoop.
//
// A socket that closes because of a move has the cause client_closed or replaced. Both
// causes advise the application to stop, although the client is still running, so they are
// converted to a retryable error. The same conversion applies if the state machine will
// reconnect after a "replaced" close.
func (c *Client) explainEnd(s *socket) *DisconnectError {
	c.mu.Lock()
	defer c.mu.Unlock()
	hungUp := s.hungUp.Load() && s.disconnect == nil
	expectsReplacement := c.held || c.socket != s
	replaced := s.err.Cause.Code == cause.Replaced && expectsReplacement
	switch {
	case c.state == Closed || !s.greeted:
	case hungUp || replaced:
		return newDisconnectError(cause.Moved, "the session moved to another node before the call completed", nil)
	case c.forgiving && s.err.Cause.Code == cause.Replaced:
		return s.err.withRetryAdvice()
	}
	return s.err
}

// isSafeToResend reports whether err guarantees that a command was not executed because its
// connection was closed or replaced. Such a command can be resent on the next connection.
// The result is false for a 409 error from a backend service, because such an error is
// never marked as temporary.
func isSafeToResend(err error) bool {
	var refused *Error
	switch {
	case errors.Is(err, errUnsent):
		return true
	case !errors.As(err, &refused) || refused.Code != http.StatusConflict:
		return false
	}
	return refused.Temporary
}

// abandonSocket makes commands wait for a new connection, because s no longer accepts
// commands. If a move to another node is in progress, that move provides the new
// connection. Otherwise, the server has completed a move that the client gave up on, so s
// is unusable and is closed.
func (c *Client) abandonSocket(s *socket) {
	c.mu.Lock()
	unusable := s == c.socket && !c.held
	c.held = c.held || unusable
	c.mu.Unlock()
	if unusable {
		s.closeNow() // without the lock, because the connection's Close may block or call the client
	}
}

// wakeWaiters resumes the calls and commands that are waiting for a connection. The caller must hold c.mu.
func (c *Client) wakeWaiters() {
	close(c.changed)
	c.changed = make(chan struct{})
	c.sendCommands()
}
