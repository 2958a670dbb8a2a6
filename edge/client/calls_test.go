package client

import (
	"context"
	"errors"
	"iter"
	"math"
	"strings"
	"testing"
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

func wantCode(t *testing.T, what string, err error, code uint32) {
	t.Helper()
	var refused *Error
	if !errors.As(err, &refused) || refused.Code != code {
		t.Errorf("%s: got %v, want an *Error of code %d", what, err, code)
	}
}

// streamError reads all responses of a streaming RPC and returns the final error.
func streamError(stream iter.Seq2[[]byte, error]) (last error) {
	for _, last = range stream {
	}
	return last
}

func TestBadValuesFailOneCall(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) {
			cfg.Protocol, cfg.MaxMessageBytes, cfg.ConnectTimeout = p, math.MaxInt, math.MaxInt64
		})
		connect(t, c)
		ctx, deep := t.Context(), []byte(strings.Repeat("[", 100)+strings.Repeat("]", 100))
		wantCode(t, "deep publication", c.Publish(ctx, "news", deep), 400)
		_, err := c.RPC(ctx, "a.b", deep)
		wantCode(t, "deep rpc", err, 400)
		wantCode(t, "deep stream", streamError(c.Stream(ctx, "a.b", deep)), 400)
		for _, all := range []map[string]string{{"a": "\xff"}, {"\xff": "a"}, {"": "a"}, {"a": strings.Repeat("x", 2000)}} {
			wantCode(t, "tags", c.PublishTagged(ctx, "news", nil, all), 400)
		}
		for _, m := range []Match{{In: []string{}}, {In: []string{"\xff"}}, {Less: "NaN"}, {InNumbers: []string{"+1"}}, {NotNumbers: []string{""}}} {
			_, err := c.SubscribeWith(ctx, SubscriptionConfig{Channel: "news", Filter: Filter{"a": m}, Handler: new(recorder).handler()})
			wantCode(t, "filter of a subscription", err, 400)
			_, err = c.History(ctx, "news", HistoryQuery{Filter: Filter{"a": m}})
			wantCode(t, "filter of a page", err, 400)
		}
		if err := c.Publish(ctx, "news", []byte("\xff")); err != nil {
			t.Error(err)
		}
		wantText(t, "commands", strings.Join(f.commands(), "\n"), "connect", "publish news")
	})
}

func TestCallsCarryTheTrace(t *testing.T) {
	const parent, state = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "vendor=1"
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
		connect(t, c)
		ctx := trace.With(t.Context(), trace.Join(parent, state))
		if err := errors.Join(c.Publish(ctx, "news", nil), streamError(c.Stream(ctx, "a.b", nil))); err != nil {
			t.Fatal(err)
		}
		received := make(chan Publication, 1)
		subscribe(t, c, "news", func(_ context.Context, p Publication) { received <- p })
		f.each(func(conn *fakeConn) {
			f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{
				Publication: &clientv1.Publication{Channel: "news", Traceparent: parent, Tracestate: state}}})
		})
		if got := <-received; got.Traceparent != parent || got.Tracestate != state {
			t.Errorf("publication: got %+v, want the trace", got)
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, m := range f.history[1:3] {
			if m.Traceparent != parent || m.Tracestate != state {
				t.Errorf("%s: got %q and %q, want the trace", commandName(m), m.Traceparent, m.Tracestate)
			}
		}
	})
}

// TestStreamDuringMove verifies that a streaming RPC continues on the old connection beyond
// CommandTimeout. It must not be repeated, and it must end with a retryable error.
func TestStreamDuringMove(t *testing.T) {
	for name, end := range map[string]func(f *fake, old *fakeConn, id uint32){
		"the time is over": func(*fake, *fakeConn, uint32) {},
		"replaced": func(f *fake, old *fakeConn, _ uint32) {
			f.write(old, disconnectMessage(cause.Replaced, 0))
			_ = old.ws.WriteClose(uint16(cause.Replaced), nil)
		},
		"superseded": func(f *fake, old *fakeConn, id uint32) {
			m := errorAnswer(&clientv1.Error{Code: 409, Message: "superseded", Temporary: true})
			m.Id = id
			f.write(old, m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, p Protocol) {
				f := newFake(t)
				f.onConnect = func(m *clientv1.Connect) *clientv1.ServerMessage {
					answer := connectedAnswer(0)
					answer.GetConnected().Resumed = m.ResumeToken != ""
					return answer
				}
				f.onRPC = func(*clientv1.Rpc) (*clientv1.ServerMessage, bool) { return streamPart(0), true }
				c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
				connect(t, c)
				next, stop := iter.Pull2(c.Stream(t.Context(), "shop.prices", nil))
				defer stop()
				const id = 2 // ID of the first command after connect
				if _, err, _ := next(); err != nil {
					t.Fatal(err)
				}
				var old *fakeConn
				f.each(func(conn *fakeConn) { old = conn })
				f.write(old, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Move{Move: &clientv1.Move{Url: "ws://b", WithinMs: 30_000}}})
				pass(2 * DefaultCommandTimeout)
				f.write(old, streamPart(id))
				if _, err, _ := next(); err != nil {
					t.Fatalf("after the move: %v", err)
				}
				end(f, old, id)
				_, err, _ := next()
				var lost *DisconnectError
				if name == "superseded" {
					wantCode(t, "the end", err, 409)
				} else if !errors.As(err, &lost) || lost.Code != cause.Moved || lost.Advice != cause.Retry {
					t.Errorf("got %v, want moved with the advice to retry", err)
				}
				pass(time.Second)
				if state, _ := c.State(); state != Connected || c.Stats().Moves != 1 {
					t.Errorf("got %v after %d moves, want connected after 1", state, c.Stats().Moves)
				}
			})
		})
	}
}

func streamPart(id uint32) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: []byte("1"), More: true}}}
}
