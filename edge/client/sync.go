package client

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/wakeup"

	"hawser/edge/client/replica"
)

// subscriptionSocket returns the socket to use for subscribe and unsubscribe commands.
// During a move to another node, it returns the new socket, or nil while that socket is
// still connecting. The caller must hold c.mu.
func (c *Client) subscriptionSocket() *socket {
	if c.joining != nil {
		return c.joining
	}
	if c.held {
		return nil
	}
	return c.socket
}

// wakeSession signals the session goroutine that the subscriptions have changed. The caller
// must hold c.mu.
func (c *Client) wakeSession() {
	if s := c.subscriptionSocket(); s != nil {
		wakeup.Send(s.nudge)
	}
}

// endSubscription ends a subscription locally. The unsubscribe command is sent by the session
// goroutine, which guarantees that it precedes any later subscribe command for the same
// channel.
func (c *Client) endSubscription(s *Subscription, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.ended {
		return
	}
	told := c.subscriptionSocket()
	if told == nil {
		told = c.socket
	}
	isKnownOn := func(k *socket) bool { return k.phases[s] == asked || k.phases[s] == live || s.past.isSubscribedOn(k) }
	if told != nil && isKnownOn(told) {
		c.leaving = append(c.leaving, s)
		c.wakeSession()
	} else {
		close(s.left)
	}
	c.removeSubscription(s, err)
}

// failSubscription ends a subscription because of an error that the client has detected.
func (c *Client) failSubscription(s *Subscription, err error) {
	if s.hasEnded() {
		return
	}
	c.endSubscription(s, err)
	c.reportEnd(s, err)
}

// removeSubscription marks a subscription as ended and removes it from the client. The
// caller must hold c.mu.
func (c *Client) removeSubscription(s *Subscription, err error) {
	s.ended, s.err = true, err
	close(s.done)
	delete(c.subs, s.channel)
	for _, on := range []*socket{c.socket, c.joining} {
		if on != nil {
			delete(on.phases, s)
			delete(on.presencePhases, s)
		}
	}
	c.sendCommands()
}

// endAll ends all remaining subscriptions after the last session goroutine has exited.
func (c *Client) endAll(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.subs {
		c.removeSubscription(s, err)
		close(s.left)
	}
}

// handleSubscribed handles the response to a subscribe command. It runs on readLoop. The
// feed is nil unless the subscription is for a state channel.
func (c *Client) handleSubscribed(
	s *socket,
	sub *Subscription,
	since *Position,
	feed *replica.Feed,
	m *clientv1.Subscribed,
	err error,
) {
	var refused *Error
	switch {
	case err == nil:
		if err := sub.checkClass(m); err != nil {
			c.failSubscription(sub, err)
			return
		}
		if sub.latest && !m.GetRecoverable() {
			c.cfg.Logger.Warn("client ignored SubscriptionConfig.Latest because the channel has no history",
				"channel", sub.channel)
		}
		c.queue.push(func() func() { return c.activateSubscription(s, sub, since, feed, m) })
	case errors.As(err, &refused):
		c.refuseAnswer(s, sub, refused)
	}
	// Any other error means that the connection ended. The request is repeated on the next
	// connection.
}

// activateSubscription activates a subscription on s. It returns a callback for the
// application, or nil.
func (c *Client) activateSubscription(
	s *socket,
	sub *Subscription,
	since *Position,
	feed *replica.Feed,
	m *clientv1.Subscribed,
) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	isOnOtherSocket := sub.past != nil && sub.past.socket != s
	if s.phases[sub] != asked || isOnOtherSocket {
		return nil // the subscription was canceled or now belongs to another socket
	}
	broken := sub.broken
	// A move is a gap unless the channel recovers from a position.
	moved := sub.source != nil && sub.source != s
	s.phases[sub], sub.source, sub.broken, sub.skip = live, s, false, false
	sub.permit.renewals = 0
	c.renewals.forgetDenial(sub.channel)
	c.acceptToken(s, sub, m.GetExpiresMs())
	if state := sub.state; state != nil { // handleState completes the subscription when the keys arrive
		state.feed, state.behind = feed, state.behind || broken
		if !broken || !state.loaded {
			return nil
		}
		return c.addNotice(&sub.notices, func() { c.cfg.OnResubscribed(c.life, Resubscribed{sub.channel, true}) })
	}
	recovered := m.GetRecovered() || sub.hasRead(since, positionOf(m.GetPosition()))
	again := Resubscribed{sub.channel, recovered}
	tell := sub.deliverBackfill(c.applyPosition(sub, m, recovered, since != nil || broken || moved, false))
	if !sub.granted {
		sub.granted = true
		close(sub.ready)
	}
	if !broken {
		return tell
	}
	return joinCallbacks(c.addNotice(&sub.notices, func() { c.cfg.OnResubscribed(c.life, again) }), tell)
}

// joinCallbacks returns a callback that runs both arguments, either of which may be nil.
func joinCallbacks(first, second func()) func() {
	switch {
	case first == nil:
		return second
	case second == nil:
		return first
	}
	return func() { first(); second() }
}

// acceptSubscription registers a subscription that the backend created. It returns a
// callback that obtains the handler from Config.Accept before the first publication is
// delivered. For a state channel, handleState calls Config.AcceptState instead.
func (c *Client) acceptSubscription(s *socket, m *clientv1.Subscribed) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sub := c.subs[m.Channel]; sub != nil {
		sub.grant = m.Grant // the application has already subscribed to this channel
		if sub.state != nil && sub.source == s {
			sub.state.feed.DiscardParts()
		}
		return nil
	}
	canAccept := c.cfg.Accept != nil
	if m.State {
		canAccept = c.cfg.AcceptState != nil
	}
	if !canAccept || s.era != c.era {
		return nil
	}
	if c.isFull(&c.accepts.allowance) {
		return c.dropMessage(&c.accepts, "client ignored subscriptions from the backend because a handler is too slow")
	}
	at := positionOf(m.Position)
	sub := c.newSubscription(SubscriptionConfig{Channel: m.Channel, Since: at})
	sub.grant, sub.source, sub.granted, sub.sentMember = m.Grant, s, true, &sentMember{socket: s}
	close(sub.ready)
	s.phases[sub] = live
	c.subs[m.Channel] = sub
	c.wakeSession() // if the client is moving to another node, subscribe on the new socket too
	if m.State {
		sub.state = &SharedState{sub: sub, unoffered: true}
		sub.state.feed, _ = sub.state.replica.Subscribe()
		return nil
	}
	return c.charge(&c.accepts.allowance, 0, func() {
		sub.handler = c.cfg.Accept(c.life, sub)
		if sub.handler == nil {
			c.endSubscription(sub, nil)
		}
	})
}

// refuseAnswer handles an error response to a subscribe command. A 409 error caused by a
// move to another node or by a rejected unsubscribe command is ignored, and the request is repeated.
func (c *Client) refuseAnswer(s *socket, sub *Subscription, err *Error) {
	c.mu.Lock()
	ended, isDuplicate := false, sub.isDuplicate
	sub.isDuplicate = false
	if isDuplicate && !sub.ended && s == cmp.Or(c.joining, c.socket) {
		c.leaving = append(c.leaving, c.newSubscription(SubscriptionConfig{Channel: sub.channel}))
	}
	denied := c.denialOf(err, sub.permit.before)
	switch {
	case sub.ended || !s.phases[sub].isPending():
	case err.Code == http.StatusConflict && (isDuplicate || s != c.subscriptionSocket()):
		delete(s.phases, sub)
	case sub.permit.discard(err, c.cfg.MaxRejections):
		delete(s.phases, sub)
		sub.refusal = err
	case sub.permit.mayRenewConnection(denied, c.cfg.MaxRejections):
		delete(s.phases, sub)
		sub.refusal, sub.permit.denial = err, denied
	default:
		ended = c.handleSubscribeError(s, sub, err)
	}
	c.mu.Unlock()
	if ended {
		c.reportEnd(sub, err)
	}
}

// handleSubscribeError schedules a retry after a temporary error, and ends the subscription
// after any other error. It reports whether the subscription ended. A subscription that has
// never been active is retried only after a rate limit error, so that all other errors are
// returned to the waiting caller. The caller must hold c.mu.
func (c *Client) handleSubscribeError(s *socket, sub *Subscription, err *Error) (ended bool) {
	overRate := err.Temporary && err.Code == http.StatusTooManyRequests
	if overRate {
		s.recordRateLimit(time.Now())
	}
	isInterrupted := sub.granted && err.Temporary
	if overRate || isInterrupted {
		s.phases[sub], sub.refusal = rests, err
		delete(s.presencePhases, sub)
		if sub.source == s {
			sub.source, sub.broken = nil, true
		}
		wakeup.Send(s.nudge)
		return false
	}
	if sub.past.isSubscribedOn(s) && s == c.subscriptionSocket() {
		c.leaving = append(c.leaving, sub)
		c.wakeSession()
	} else {
		close(sub.left)
	}
	c.removeSubscription(sub, err)
	return true
}

// attach makes s the current socket and records its session.
func (c *Client) attach(s *socket, answer *clientv1.Connected) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.era != c.era {
		return // a change of user has canceled the attempt
	}
	c.resumeToken = answer.ResumeToken
	c.socket, c.joining, c.session, c.groups.active = s, nil, sessionOf(answer), c.groups.current
}

// detach removes all references to a socket that is closing, and marks its subscriptions as
// interrupted.
func (c *Client) detach(s *socket) {
	if s == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if told := c.subscriptionSocket(); told == nil || told == s {
		for _, sub := range c.leaving {
			close(sub.left)
		}
		c.leaving = nil
	}
	if c.socket == s {
		c.socket = nil
	}
	if c.joining == s {
		c.joining = nil
	}
	for _, sub := range c.subs {
		if sub.source == s {
			sub.source, sub.broken = nil, true
		}
	}
}

func sessionOf(answer *clientv1.Connected) Session {
	return Session{ID: answer.Session, User: answer.User, Node: answer.Node, Resumed: answer.Resumed}
}
