package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/wakeup"

	"hawser/edge/client/replica"
)

// ownKind classifies internal commands, which the client sends automatically.
type ownKind uint8

const (
	ownChannel  ownKind = iota // subscribe, unsubscribe and the refresh of a subscription token
	ownHistory                 // requests for pages of past publications
	ownPresence                // requests for the member lists that OnJoin and OnLeave need
	ownMember                  // changes to member data
	ownToken                   // calls to SubscriptionConfig.TokenFunc
	ownKinds    = iota
)

// request is a command that the client sends automatically, together with the callback for
// its response.
type request struct {
	command *clientv1.ClientMessage
	done    answer
	start   func(context.Context) // if not nil, starts background work instead of sending a command
}

// syncSubscriptions sends as many pending subscription changes on s as the server's rate
// limit allows. It must be called from the session goroutine.
//
// The "pause" result is the delay before the remaining changes can be sent or a subscription token
// must be renewed, or 0 if there is nothing to wait for. The "resting" result reports whether any
// subscription is waiting to be retried. An error indicates that the socket or ctx has ended.
func (c *Client) syncSubscriptions(
	ctx context.Context,
	s *socket,
	wake bool,
) (pause time.Duration, resting bool, err error) {
	due, pause, resting := c.nextRequests(s, wake, time.Now())
	return pause, resting, s.sendRequests(ctx, due)
}

// sendRequests sends internal commands. An error indicates that the socket or ctx has ended.
func (s *socket) sendRequests(ctx context.Context, due []request) (err error) {
	for _, r := range due {
		if r.start != nil {
			r.start(ctx)
			continue
		}
		if err == nil {
			_, err = s.send(ctx, r.command, r.done)
		}
		if err == nil {
			continue
		}
		r.done(nil, err)
		var refused *Error
		if errors.As(err, &refused) {
			err = nil // only this command failed, because it is too large
		}
	}
	return err
}

// nextRequests returns the internal commands to send on s now. If "wake" is true,
// subscriptions that are backing off are retried.
func (c *Client) nextRequests(s *socket, wake bool, now time.Time) (due []request, pause time.Duration, resting bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s != c.subscriptionSocket() {
		return nil, 0, false
	}
	room, left := s.commandBudget(now), false
	n := min(room, len(c.leaving))
	for _, sub := range c.leaving[:n] {
		due = append(due, c.unsubscribeRequest(s, sub))
	}
	c.leaving = c.leaving[n:]
	subs, resting := c.pendingSubscriptions(s, wake, now)
	for _, sub := range subs {
		kind := s.nextKind(sub, now)
		atLookupLimit := kind != ownChannel && s.own[kind] == maxLookups
		if len(due) == room || atLookupLimit {
			left = true
			continue
		}
		due = append(due, c.buildRequest(s, sub, kind))
	}
	more := s.recordSent(len(due), now)
	if left || len(c.leaving) > 0 {
		const least = 20 * time.Millisecond // minimum pause; a response wakes the session goroutine sooner
		return due, max(more, least), resting
	}
	return due, c.untilNextRenewal(s, now), resting
}

// pendingSubscriptions returns the subscriptions that need a command to be sent. New
// subscriptions and channels with unfinished commands come first, because their callers are
// waiting. The caller must hold c.mu.
func (c *Client) pendingSubscriptions(s *socket, wake bool, now time.Time) (subs []*Subscription, resting bool) {
	for _, sub := range c.subs {
		if wake && s.phases[sub] == rests {
			delete(s.phases, sub)
		}
		if wake && s.presencePhases[sub] == rests {
			delete(s.presencePhases, sub)
		}
		if sent := sub.sentMember; sent != nil && sent.socket == s && sent.phase == rests {
			resting = resting || !wake
			if wake {
				sent.phase = idle
			}
		}
		resting = resting || s.phases[sub] == rests || s.presencePhases[sub] == rests
		isLive := s.phases[sub] == live
		needsMember := isLive && sub.needsMemberCommand(s)
		needsPresence := isLive && sub.wantsPresence() && s.presencePhases[sub] == idle
		needsPage := isLive && sub.backlog.needsPage()
		if s.phases[sub] == idle || needsMember || needsPresence || needsPage || s.needsRenewal(sub, now) {
			subs = append(subs, sub)
		}
	}
	slices.SortFunc(subs, func(a, b *Subscription) int {
		return cmp.Or(cmp.Compare(s.phases[a], s.phases[b]), compareBools(a.granted, b.granted),
			compareBools(c.commands.lanes[a.channel] == nil, c.commands.lanes[b.channel] == nil),
			cmp.Compare(a.channel, b.channel))
	})
	return subs, resting
}

// compareBools compares two booleans, sorting false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// nextKind returns the kind of command that sub needs next. The caller must hold Client.mu.
func (s *socket) nextKind(sub *Subscription, now time.Time) ownKind {
	switch {
	case s.needsRenewal(sub, now) && sub.permit.lease.fetched:
		return ownChannel
	case s.needsRenewal(sub, now):
		return ownToken
	case s.phases[sub] == live && sub.wantsPresence() && s.presencePhases[sub] == idle:
		return ownPresence
	case s.phases[sub] == live && sub.backlog.needsPage():
		return ownHistory
	case s.phases[sub] == live:
		return ownMember
	case sub.permit.needsFetch(now):
		return ownToken
	case sub.backfillOn(s).needsPage():
		return ownHistory
	}
	return ownChannel
}

// buildRequest returns the next command for sub and marks it as in flight. The caller must
// hold c.mu.
func (c *Client) buildRequest(s *socket, sub *Subscription, kind ownKind) request {
	switch kind {
	case ownPresence:
		s.presencePhases[sub] = asked
		return c.trackRequest(s, kind, presenceOf(sub.channel),
			func(m *clientv1.ServerMessage, err error) { c.handleMemberList(s, sub, m.GetPresence(), err) })
	case ownHistory:
		if sub.backlog != nil {
			return c.requestBacklog(s, sub)
		}
		return c.requestPage(s, sub)
	case ownMember:
		return c.requestMember(s, sub)
	}
	switch {
	case s.phases[sub] == live:
		return c.requestRenewal(s, sub)
	case kind == ownToken:
		return c.requestToken(s, sub)
	case sub.past.needsToggle():
		return c.requestToggle(s, sub)
	}
	c.markPending(s, sub, asked)
	sub.permit.before = c.renewals.mark()
	since := sub.read.clone()
	if sub.skip {
		since = nil
	}
	subscribe := &clientv1.Subscribe{
		Channel:  sub.channel,
		Since:    since.proto(),
		Presence: sub.wantsPresence(),
		Filter:   sub.filter,
		Grant:    sub.grant,
		Token:    sub.permit.token,
		Data:     []byte(sub.memberData),
	}
	sub.sentMember = &sentMember{socket: s, data: sub.memberData}
	var feed *replica.Feed
	if sub.state != nil {
		feed, subscribe.Since = sub.state.replica.Subscribe()
	}
	if sub.latest {
		subscribe.Recover = "latest"
	}
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Subscribe{Subscribe: subscribe}}
	return c.trackRequest(s, kind, m, func(m *clientv1.ServerMessage, err error) {
		c.handleSubscribed(s, sub, since, feed, m.GetSubscribed(), err)
	})
}

// unsubscribeRequest returns the unsubscribe command for sub. The caller must hold c.mu.
func (c *Client) unsubscribeRequest(s *socket, sub *Subscription) request {
	m := &clientv1.ClientMessage{
		Body: &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: sub.channel}},
	}
	return c.trackRequest(s, ownChannel, m, func(_ *clientv1.ServerMessage, err error) {
		refused, _ := errors.AsType[*Error](err)
		if refused == nil || refused.Code != http.StatusTooManyRequests || !c.repeatUnsubscribe(s, sub) {
			close(sub.left)
		}
	})
}

// repeatUnsubscribe queues an unsubscribe command again after the rate limit has rejected it, and
// reports whether it did. If a new subscription has already been requested, the server will reject
// that as a duplicate, and refuseAnswer repeats both commands.
func (c *Client) repeatUnsubscribe(s *socket, sub *Subscription) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s != cmp.Or(c.joining, c.socket) {
		return false
	}
	s.recordRateLimit(time.Now())
	if next := c.subs[sub.channel]; next != nil && s.phases[next] == asked {
		next.isDuplicate = true
		return false
	}
	c.leaving = append(c.leaving, sub)
	return true
}

// trackRequest wraps an internal command so that it is tracked as in flight until its response
// arrives. The caller must hold c.mu.
func (c *Client) trackRequest(s *socket, kind ownKind, m *clientv1.ClientMessage, done answer) request {
	s.own[kind]++
	return request{command: m, done: func(m *clientv1.ServerMessage, err error) {
		c.mu.Lock()
		s.own[kind]--
		c.mu.Unlock()
		done(m, err)
		c.resumeCommands()
		wakeup.Send(s.nudge)
	}}
}

// markPending records that a request for the subscription is pending on s. It discards any
// request for the same subscription that is still pending on the old socket. Accepting both
// responses would make the subscription's position ambiguous. The caller must hold c.mu.
func (c *Client) markPending(s *socket, sub *Subscription, p phase) {
	s.phases[sub] = p
	if sub.requestedAt.IsZero() {
		sub.requestedAt = time.Now()
	}
	if c.socket != nil && c.socket != s && c.socket.phases[sub].isPending() {
		delete(c.socket.phases, sub)
	}
}
