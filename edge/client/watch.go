package client

import (
	"context"
	"fmt"
	"net/http"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/names"
)

// WatchConfig holds the options for WatchWith. Only Channel is required. Each field has the
// same meaning as in [SubscriptionConfig].
type WatchConfig struct {
	Channel                         string
	Token                           string
	TokenFunc                       func(ctx context.Context, channel string) (string, error)
	MemberData                      []byte
	OnJoin, OnLeave, OnMemberChange func(ctx context.Context, m Member)
}

// Watch subscribes to a state channel and waits until its keys have arrived. The client then
// keeps the returned state current, across reconnects and moves.
//
// If the channel is not a state channel, Watch returns ErrNotStateChannel. Other errors are the
// same as for Subscribe.
func (c *Client) Watch(ctx context.Context, channel string) (*SharedState, error) {
	return c.WatchWith(ctx, WatchConfig{Channel: channel})
}

// WatchWith is like Watch but accepts additional options.
func (c *Client) WatchWith(ctx context.Context, cfg WatchConfig) (*SharedState, error) {
	if err := names.CheckChannel(cfg.Channel); err != nil {
		return nil, fmt.Errorf("client: watch: %w", err)
	}
	sub, err := c.checkedSubscription(SubscriptionConfig{Channel: cfg.Channel, Token: cfg.Token, TokenFunc: cfg.TokenFunc,
		MemberData: cfg.MemberData, OnJoin: cfg.OnJoin, OnLeave: cfg.OnLeave, OnMemberChange: cfg.OnMemberChange})
	if err != nil {
		return nil, err
	}
	sub.state = &SharedState{sub: sub}
	if err := sub.start(ctx); err != nil {
		return nil, err
	}
	return sub.state, nil
}

// checkClass returns an error if the channel's class is not the one that the subscription
// expects.
func (s *Subscription) checkClass(m *clientv1.Subscribed) error {
	switch {
	case m.GetState() == (s.state != nil):
		return nil
	case m.GetState():
		return fmt.Errorf("%w: %s", ErrStateChannel, s.channel)
	}
	return fmt.Errorf("%w: %s", ErrNotStateChannel, s.channel)
}

// handleState applies a state message. It runs on readLoop, and bypasses the callback queue so
// that a slow consumer of the state cannot fill the queue.
func (c *Client) handleState(s *socket, m *clientv1.State) {
	c.mu.Lock()
	sub := c.subs[m.Channel]
	if sub == nil || sub.state == nil || sub.source != s {
		c.mu.Unlock()
		return
	}
	state := sub.state
	err := state.receive(m)
	offer := state.loaded && state.unoffered
	if state.loaded && !sub.granted {
		sub.granted = true
		close(sub.ready)
	}
	c.mu.Unlock()
	switch {
	case err != nil:
		c.failSubscription(sub, fmt.Errorf("client: state of %s: %w", sub.channel, err))
	case offer:
		c.queue.push(func() func() { return c.offerState(state) })
	}
}

// offerState returns a callback that passes the state to Config.AcceptState, or nil if another
// socket has already queued that callback.
func (c *Client) offerState(state *SharedState) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !state.unoffered {
		return nil
	}
	state.unoffered = false
	return c.charge(&c.accepts.allowance, 0, func() {
		if !state.sub.hasEnded() && !c.cfg.AcceptState(c.life, state) {
			c.endSubscription(state.sub, nil)
		}
	})
}

// maxOversized is the number of connections that may close because of an oversized message
// while a state is loading. It is high enough that an oversized publication is skipped first.
const maxOversized = 3

// dropOversizedStates ends the subscriptions whose state has repeatedly failed to load on a
// connection that closed because of an oversized message. Unlike a publication, a key cannot be
// skipped, so the client would otherwise reconnect forever.
func (c *Client) dropOversizedStates(s *socket) {
	var dropped []*Subscription
	c.mu.Lock()
	for _, sub := range c.subs {
		if sub.state != nil && sub.source == s && !sub.state.feed.Synced() {
			if sub.state.oversized++; sub.state.oversized == maxOversized {
				dropped = append(dropped, sub)
			}
		}
	}
	c.mu.Unlock()
	for _, sub := range dropped {
		c.failSubscription(sub, &Error{Code: http.StatusRequestEntityTooLarge,
			Message: "a state message exceeds Config.MaxMessageBytes; raise the limit"})
	}
}
