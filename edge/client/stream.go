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
	"hawser/proto/trace"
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
	for {
		answers := newAnswers()
		s, id, err := c.beginStream(ctx, rpc, answers.add)
		if err != nil {
			return err
		}
		begun := false // once this is true, retrying the RPC would deliver responses twice
		err = s.receiveResponses(ctx, id, answers, func(data []byte) bool { begun = true; return take(data) })
		if begun || !isSafeToResend(err) {
			return err
		}
		c.abandonSocket(s)
	}
}

// beginStream sends the request for a streaming RPC. Like any other command, it waits for a
// connection until the command times out.
func (c *Client) beginStream(ctx context.Context, rpc *clientv1.Rpc, done answer) (*socket, uint32, error) {
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Rpc{Rpc: rpc}}
	m.Traceparent, m.Tracestate = trace.Split(trace.CarrierOf(ctx))
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()
	for {
		s, err := c.awaitTurn(ctx, m)
		if err != nil {
			return nil, 0, err
		}
		id, err := s.send(ctx, m, done)
		if !isSafeToResend(err) {
			return s, id, err
		}
		c.abandonSocket(s)
	}
}

func (s *socket) receiveResponses(ctx context.Context, id uint32, answers *answers, take func([]byte) bool) error {
	for taken := uint32(0); ; {
		select {
		case a := <-answers.come:
			if answers.overflowed.Load() {
				s.cancelStream(id)
				return errWindowExceeded
			}
			if a.err != nil || !a.more && len(a.data) == 0 {
				return a.err
			}
			if !take(a.data) {
				if a.more {
					s.cancelStream(id)
				}
				return nil
			}
			if !a.more {
				return nil
			}
			if taken++; taken == streamWindow/2 {
				s.sendFlowControl(id, &clientv1.Stream{Messages: taken})
				taken = 0
			}
		case <-ctx.Done():
			s.cancelStream(id)
			return context.Cause(ctx)
		}
	}
}

// cancelStream cancels a streaming RPC whose responses are no longer being read.
func (s *socket) cancelStream(id uint32) {
	if s.cancelPending(id) {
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
