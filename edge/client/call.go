package client

import (
	"cmp"
	"context"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/trace"
)

// call queues an application's command and returns the response. The command is repeated if it was not
// executed because the client has moved to another node, and once with a new token after error 403.
func (c *Client) call(ctx context.Context, m *clientv1.ClientMessage) (*clientv1.ServerMessage, error) {
	cmd := &command{m: m}
	if err := c.beginCommand(ctx, cmd); err != nil {
		return nil, err
	}
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()
	select {
	case <-cmd.outcome.done:
		return cmd.outcome.answer, cmd.outcome.err
	case <-ctx.Done():
		return c.cancelCommand(cmd, context.Cause(ctx))
	}
}

// beginCommand gives a command its place in the queue.
func (c *Client) beginCommand(ctx context.Context, cmd *command) error {
	cmd.m.Traceparent, cmd.m.Tracestate = trace.Split(trace.CarrierOf(ctx))
	cmd.channel, cmd.outcome = channelOf(cmd.m), &outcome{done: make(chan struct{})}
	if ctx.Err() != nil && !c.closeCalled.Load() {
		return markUnsent(c.annotateError(context.Cause(ctx)))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refusalError(); err != nil {
		return markUnsent(err)
	}
	c.commands.add(cmd)
	c.sendCommands()
	return nil
}

// cancelCommand ends a command whose caller has stopped waiting, and returns the result for that caller.
func (c *Client) cancelCommand(cmd *command, reason error) (*clientv1.ServerMessage, error) {
	c.mu.Lock()
	annotate := c.annotateError
	if sub := c.subs[cmd.channel]; sub != nil {
		annotate = sub.annotateError
	}
	c.mu.Unlock()
	unsent := markUnsent(annotate(reason))

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case cmd.isOver:
	case cmd.socket != nil:
		cmd.socket.cancelPending(cmd.id)
		c.commands.finish(cmd, nil, cmp.Or(cmd.lost, reason))
	case cmd.refusal != nil:
		c.commands.finish(cmd, nil, cmp.Or(cmd.lost, error(cmd.refusal)))
	default:
		c.commands.finish(cmd, nil, cmp.Or(cmd.lost, unsent))
	}
	c.sendCommands()
	select {
	case <-cmd.outcome.done:
		return cmd.outcome.answer, cmd.outcome.err
	default:
		return nil, unsent // a later ephemeral set has replaced the command
	}
}

// handleResponse finishes or repeats a command. It runs on the readLoop of s.
func (c *Client) handleResponse(cmd *command, s *socket, m *clientv1.ServerMessage, err error) {
	if isSafeToResend(err) {
		c.abandonSocket(s)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cmd.socket != s {
		return
	}
	defer c.sendCommands()
	if c.state == Failed { // no connection follows on which the command could be repeated
		defer c.commands.failWaiting(c.err, nil)
	}
	denied := c.denialOf(err, cmd.before)
	switch {
	case cmd.answers != nil && m.GetRpc().GetMore():
		cmd.isBegun = true
		cmd.answers.add(m, nil)
	case isSafeToResend(err) && !cmd.isBegun:
		c.commands.requeue(cmd)
	case denied != nil && cmd.channel != "" && !cmd.isFinal:
		cmd.refusal, cmd.isRenewing, cmd.isFinal = denied.err, true, true
		c.commands.requeue(cmd)
		c.sessions.Go(func() { c.renewCommand(cmd, s, denied) })
	default:
		if err == nil && cmd.refusal != nil {
			c.renewals.forgetDenial(cmd.channel)
		}
		if cmd.m.GetUpdate().GetNumber() != 0 {
			c.handleUpdated(cmd, s, m, err)
			return
		}
		c.commands.finish(cmd, m, err)
	}
}

// renewCommand gets a new token for a command that s has denied, and then repeats or fails the command.
func (c *Client) renewCommand(cmd *command, s *socket, d *denial) {
	ctx, cancel := context.WithTimeout(c.life, tokenTimeout+c.cfg.CommandTimeout)
	defer cancel()
	again := c.renewAfterDenial(ctx, s, cmd.channel, d) || c.hasMovedToNewToken(ctx, s, d)
	c.mu.Lock()
	defer c.mu.Unlock()
	if cmd.isRenewing = false; !again && !cmd.isOver {
		c.commands.finish(cmd, nil, cmp.Or(cmd.lost, error(d.err)))
	}
	c.sendCommands()
}

// resumeCommands is like sendCommands, but the caller must not hold c.mu.
func (c *Client) resumeCommands() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sendCommands()
}

// channelOf returns the channel of an application's command, or "" if it has none.
func channelOf(m *clientv1.ClientMessage) string {
	return m.GetPublish().GetChannel() + m.GetUpdate().GetChannel() + m.GetHistory().GetChannel() + m.GetPresence().GetChannel()
}
