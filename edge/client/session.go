package client

import (
	"context"
	"net/http"
	"sync"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/wakeup"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

const (
	// closeTimeout is how long Close waits for the server's close frame.
	closeTimeout = 5 * time.Second
	// tokenTimeout limits each call to Config.Token.
	tokenTimeout = 30 * time.Second
)

// runAttempt obtains a token, connects and serves the connection until it ends. It returns
// a non-nil error that describes why the connection ended. During a move to another node,
// runMove runs concurrently to open the replacement connection.
func (c *Client) runAttempt(ctx context.Context, d machine.Dial, retired <-chan time.Duration) *DisconnectError {
	if err := c.renewToken(ctx, TokenReason(d.Token)); err != nil {
		return tokenFailure(err)
	}
	r, placed := c.planAttempt(ctx, d)
	s, answer, err := c.open(ctx, r, d.Attempt, func(*socket) { c.post(machine.Opened{Attempt: d.Attempt}) })
	c.mu.Lock()
	c.placeFailed = placed && err != nil
	if err == nil {
		c.groups.route().recordConnection(r, s.place, answer.Node)
		c.groups.reset(c.groups.current)
	}
	c.mu.Unlock()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(c.kill, s.closeNow)
	defer stop()
	if !c.admitUser(s, answer) {
		return userChangedError()
	}
	c.attach(s, answer)
	defer c.detach(s)
	defer c.recordEnd(s)
	defer s.wait()
	c.post(machine.Established{Attempt: d.Attempt, Resumed: answer.Resumed})
	if s.announced != nil {
		close(s.announced)
	}
	if s.isSuccessor {
		c.restoreSubscriptions(ctx, s)
		c.notifyMove(s)
	}
	return c.learnLimits(s, c.serve(ctx, s, c.recordExpiry(s, answer.ExpiresMs), retired))
}

// serve maintains the subscriptions and refreshes the token until the socket closes, ctx
// ends or another connection takes over.
func (c *Client) serve(
	ctx context.Context,
	s *socket,
	refreshIn time.Duration,
	retired <-chan time.Duration,
) *DisconnectError {
	rate, rest, refresh := stoppedTimer(), stoppedTimer(), stoppedTimer()
	defer rate.Stop()
	defer rest.Stop()
	defer refresh.Stop()
	if refreshIn > 0 {
		refresh.Reset(refreshIn)
	}
	renewing, cancel := context.WithCancel(ctx)
	var renewal sync.WaitGroup
	defer renewal.Wait()
	defer cancel()
	if group := c.notifyGroup(s); group > 0 {
		renewal.Go(func() { c.monitorPreferred(renewing, s, group) })
	}
	renewed := make(chan time.Duration, 1) // delay until a failed token refresh is retried
	look, passes := stoppedTimer(), make(chan bool, 1)
	defer look.Stop()
	if s.streams {
		look.Reset(c.nextLook())
	}
	pauses, resting := 0, false
	wakeup.Send(s.nudge) // start by restoring the subscriptions
	for {
		wake := false
		select {
		case <-s.ended:
			c.recordSilence(s, s.err)
			return s.err
		case <-ctx.Done():
			s.closeGracefully(cause.ClientClosed, "", closeTimeout)
			return s.err
		case within := <-retired:
			cancel()
			return c.retireSocket(ctx, s, within)
		case <-refresh.C:
			renewal.Go(func() {
				select {
				case renewed <- c.refresh(renewing, s):
				case <-renewing.Done():
				}
			})
			continue
		case next := <-s.refreshes:
			refresh.Stop()
			if next > 0 {
				refresh.Reset(next)
			}
			continue
		case next := <-renewed:
			if next > 0 {
				refresh.Reset(next)
			}
			continue
		case <-look.C:
			renewal.Go(func() { passes <- c.checkHealth(renewing, s.place, false) })
			continue
		case passed := <-passes:
			c.recordLook(passed)
			look.Reset(c.nextLook())
			if passed { // a move keeps the stream in use if the WebSocket fails
				c.post(machine.MoveRequested{
					Attempt: s.attempt,
					To:      machine.Destination{Upgrade: true, Within: failbackWithin},
				})
			}
			continue
		case <-rest.C:
			wake, resting = true, false
		case <-rate.C:
		case <-s.nudge:
		}
		pause, rests, err := c.syncSubscriptions(ctx, s, wake)
		if err != nil {
			continue // s or ctx has ended; the select statement handles both cases
		}
		if pause > 0 {
			rate.Reset(pause)
		}
		if !rests {
			pauses = 0
		}
		if rests && !resting {
			resting = true
			rest.Reset(c.jitter(machine.Backoff(pauses)))
			pauses++
		}
	}
}

// handlePush handles a server message that is not a response to a command. It runs on
// readLoop.
func (c *Client) handlePush(s *socket, m *clientv1.ServerMessage) {
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Publication:
		c.queue.push(func() func() { return c.prepareDelivery(s, body.Publication) })
	case *clientv1.ServerMessage_State:
		c.handleState(s, body.State)
	case *clientv1.ServerMessage_Direct:
		c.queue.push(func() func() { return c.prepareDirectDelivery(s, body.Direct) })
	case *clientv1.ServerMessage_Subscribed:
		if body.Subscribed.GetGrant() != "" {
			c.queue.push(func() func() { return c.acceptSubscription(s, body.Subscribed) })
			return
		}
		c.queue.push(func() func() { return c.handleSkip(s, body.Subscribed) })
	case *clientv1.ServerMessage_Join:
		c.queue.push(func() func() {
			return c.handleJoinLeave(s, body.Join.GetChannel(), body.Join.GetMember(), true)
		})
	case *clientv1.ServerMessage_Leave:
		c.queue.push(func() func() {
			return c.handleJoinLeave(s, body.Leave.GetChannel(), body.Leave.GetMember(), false)
		})
	case *clientv1.ServerMessage_Member:
		c.queue.push(func() func() { return c.handleMemberChanged(s, body.Member) })
	case *clientv1.ServerMessage_Unsubscribed:
		c.handleUnsubscribed(s, body.Unsubscribed)
	case *clientv1.ServerMessage_Move:
		c.handleMove(s, body.Move)
	case *clientv1.ServerMessage_Degraded:
		c.queue.push(func() func() { return c.handleDegraded(s, body.Degraded) })
		if blocksDelivery(body.Degraded.GetOn(), body.Degraded.GetReason()) {
			c.continueMove(s)
		}
	case *clientv1.ServerMessage_Error:
		c.cfg.Logger.Info("client received an error that does not correspond to any command",
			"code", body.Error.Code, "err", body.Error.Message)
	}
	// The protocol requires clients to ignore unknown message types, which newer servers
	// may send.
}

// prepareDirectDelivery updates the statistics for a direct message and returns a callback
// that delivers it, or nil.
func (c *Client) prepareDirectDelivery(s *socket, m *clientv1.Direct) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stats.Received++
	switch {
	case s.era != c.era:
		return nil
	case c.isFull(&c.directs.allowance):
		return c.dropMessage(&c.directs, "client dropped direct messages because a handler is too slow")
	}
	return c.charge(&c.directs.allowance, len(m.Data), func() { c.cfg.OnDirect(c.life, m.Data) })
}

// handleUnsubscribed handles a subscription that the server has ended.
func (c *Client) handleUnsubscribed(s *socket, u *clientv1.Unsubscribed) {
	err := &Error{Code: u.Error.GetCode(), Message: u.Error.GetMessage(), Temporary: u.Error.GetTemporary()}
	if u.Error == nil {
		err = &Error{Code: http.StatusForbidden, Message: "the server ended the subscription"}
	}
	c.mu.Lock()
	ended, sub := false, c.subs[u.Channel]
	switch {
	case sub == nil || sub.source != s:
	case c.joining != nil && c.joining != s && c.joining.phases[sub] != idle:
		sub.source, sub.broken = nil, true // the new node authorizes the subscription independently
	default:
		ended = c.handleSubscribeError(s, sub, err)
	}
	c.mu.Unlock()
	if ended {
		c.reportEnd(sub, err)
	}
}
