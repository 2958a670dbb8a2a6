package client

import (
	"context"
	"errors"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/trace"
)

var errNotNumbered = errors.New("client: the node cannot detect a repeated update")

// call waits for a connection, sends m and returns the response. If the command was not
// executed because the client moved to another node, call resends the command on the new
// connection. If the client lacks a permission, call tries once with a new token.
func (c *Client) call(ctx context.Context, m *clientv1.ClientMessage) (*clientv1.ServerMessage, error) {
	answer, _, err := c.callOn(ctx, m)
	return answer, err
}

// callOn is like call, but also returns the socket that gave the result, or nil if there was none.
func (c *Client) callOn(ctx context.Context, m *clientv1.ClientMessage) (*clientv1.ServerMessage, *socket, error) {
	m.Traceparent, m.Tracestate = trace.Split(trace.CarrierOf(ctx))
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()
	for retried := false; ; {
		s, err := c.awaitTurn(ctx, m)
		if err != nil {
			return nil, nil, err
		}
		if m.GetUpdate().GetRetrySince() != nil && !s.numbered.Load() {
			return nil, nil, errNotNumbered
		}
		before := c.renewals.mark()
		answer, err := s.call(ctx, m)
		channel, denied := channelOf(m), c.denialOf(err, before)
		switch {
		case isSafeToResend(err):
			c.abandonSocket(s)
		case !retried && channel != "" && denied != nil && c.renewAfterDenial(ctx, s, channel, denied):
			retried = true
		default:
			if retried && err == nil {
				c.renewals.forgetDenial(channel)
			}
			return answer, s, err
		}
	}
}

// awaitTurn waits until m can be sent, and returns the socket for it.
func (c *Client) awaitTurn(ctx context.Context, m *clientv1.ClientMessage) (*socket, error) {
	if _, _, err := c.currentSocket(); err == ErrClosed {
		return nil, err // programs may compare this error with ==
	}
	s, err := c.waitForSocket(ctx)
	if err == nil && m.GetUpdate() != nil {
		err = c.awaitWatch(ctx, m.GetUpdate().Channel)
	}
	return s, markUnsent(err)
}

// channelOf returns the channel of an application's command, or "" if it has none.
func channelOf(m *clientv1.ClientMessage) string {
	return m.GetPublish().GetChannel() + m.GetUpdate().GetChannel() + m.GetHistory().GetChannel() + m.GetPresence().GetChannel()
}
