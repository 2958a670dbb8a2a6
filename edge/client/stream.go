package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/codec"
	"hawser/proto/names"
)

// streamWindow is the flow control window of a streaming RPC. The backend service blocks
// when the number of unread responses reaches this value.
const streamWindow = 64

// Stream calls a streaming RPC method and returns an iterator over its responses. Breaking
// out of the loop or canceling ctx also cancels the call in the backend. The iterator stops
// after the first error. The possible errors are the same as for Publish.
//
// If the client moves to another node, the call continues on the old connection for as long
// as the old node allows. It then fails with a *DisconnectError whose Advice is
// cause.Retry, and the caller may start it again.
//
//	for price, err := range c.Stream(ctx, "shop.prices", []byte(`{"item": "tea"}`)) { … }
func (c *Client) Stream(ctx context.Context, method string, data []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		err := cmp.Or(names.CheckMethod(method), checkData(data))
		if err == nil {
			err = c.runStreamingRPC(ctx, &clientv1.Rpc{Method: method, Data: data, Stream: streamWindow}, func(data []byte) bool { return yield(data, nil) })
		}
		if err != nil {
			yield(nil, fmt.Errorf("client: stream: %w", err))
		}
	}
}

// streamed is a single response or error from a streaming RPC.
type streamed struct {
	data []byte
	more bool
	err  error
}

// answers buffers the unread responses of a streaming RPC.
type answers struct {
	come       chan streamed
	overflowed atomic.Bool // the server exceeded the flow control window
}

func newAnswers() *answers { return &answers{come: make(chan streamed, streamWindow+1)} } // one extra slot for the final message

// add is the response callback for the RPC. It runs on readLoop.
func (a *answers) add(m *clientv1.ServerMessage, err error) {
	select {
	case a.come <- streamed{m.GetRpc().GetData(), m.GetRpc().GetMore(), err}:
	default:
		a.overflowed.Store(true)
	}
}

// runStreamingRPC runs a streaming RPC and passes each response to the given callback. It
// returns nil when the RPC completes or the callback returns false.
func (c *Client) runStreamingRPC(ctx context.Context, rpc *clientv1.Rpc, take func([]byte) bool) error {
	cmd := &command{m: &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Rpc{Rpc: rpc}}, answers: newAnswers()}
	if err := c.beginCommand(ctx, cmd); err != nil {
		return err
	}
	defer c.cancelStream(cmd)
	for taken := uint32(0); ; {
		a := c.awaitStreamed(ctx, cmd)
		switch {
		case cmd.answers.overflowed.Load():
			return errWindowExceeded
		case a.err != nil || !a.more && len(a.data) == 0:
			return a.err
		case !take(a.data) || !a.more:
			return nil
		}
		if taken++; taken == streamWindow/2 {
			if s, id := c.locateCommand(cmd); s != nil {
				s.sendFlowControl(id, &clientv1.Stream{Messages: taken})
			}
			taken = 0
		}
	}
}

// awaitStreamed returns the next response of a streaming RPC. Config.CommandTimeout applies only while
// the request waits to be sent.
func (c *Client) awaitStreamed(ctx context.Context, cmd *command) streamed {
	for {
		var timeout <-chan time.Time
		if _, hasDeadline := ctx.Deadline(); !hasDeadline && len(cmd.answers.come) == 0 {
			timeout = time.After(c.cfg.CommandTimeout)
		}
		select {
		case a := <-cmd.answers.come:
			return a
		case <-timeout:
			if s, _ := c.locateCommand(cmd); s == nil {
				_, _ = c.cancelCommand(cmd, ErrNoAnswer) // the result arrives as a response
			}
		case <-ctx.Done():
			if s, _ := c.locateCommand(cmd); s != nil {
				return streamed{err: context.Cause(ctx)}
			}
			_, err := c.cancelCommand(cmd, context.Cause(ctx))
			return streamed{err: cmp.Or(err, context.Cause(ctx))}
		}
	}
}

// locateCommand returns the socket and the ID of a command that is in flight, and otherwise a nil socket.
func (c *Client) locateCommand(cmd *command) (*socket, uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmd.socket, cmd.id
}

// cancelStream ends a streaming RPC whose responses are no longer being read.
func (c *Client) cancelStream(cmd *command) {
	c.mu.Lock()
	s, id := cmd.socket, cmd.id
	if !cmd.isOver {
		c.commands.withdraw(cmd)
		c.commands.release(cmd)
	}
	c.mu.Unlock()
	if s != nil && s.cancelPending(id) {
		s.sendFlowControl(id, &clientv1.Stream{End: true})
	}
}

// sendFlowControl either extends the flow control window of a streaming RPC or cancels the
// RPC. The server does not respond to this command.
func (s *socket) sendFlowControl(id uint32, how *clientv1.Stream) {
	s.mu.Lock()
	s.pace.takeToken(time.Now())
	s.mu.Unlock()
	select {
	case s.out <- codec.AppendClient(nil, s.codec, &clientv1.ClientMessage{Id: id, Body: &clientv1.ClientMessage_Stream{Stream: how}}):
	case <-s.ended:
	}
}

var errWindowExceeded = errors.New("the server sent more responses than the flow control window allows")
