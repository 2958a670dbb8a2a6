//go:build slow

package messaging

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"hawser/edge/client"
	"hawser/edge/client/httpstream"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// cutter passes the handshake and the first frames of a WebSocket, and then cuts the connection.
type cutter struct {
	net.Conn
	frames      int64
	isWebSocket atomic.Bool
	written     atomic.Int64
}

func (c *cutter) Write(p []byte) (int, error) {
	if c.isWebSocket.Load() && c.written.Add(1) > c.frames {
		return len(p), c.Close()
	}
	if bytes.Contains(p, []byte("\r\nUpgrade: websocket\r\n")) {
		c.isWebSocket.Store(true)
	}
	return c.Conn.Write(p)
}

// TestCutWebSockets verifies that the SDK falls back to HTTP if a proxy passes the handshake and
// then cuts the connection, at the connect command or at the next one.
func TestCutWebSockets(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: `
auth: {allow_anonymous: true}
channels: [{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]`})
	for frames := range int64(2) {
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &cutter{Conn: conn, frames: frames}, nil
		}
		c := harness.DialSDK(t, h, client.Config{Dial: dial})
		ctx, got := testkit.Context(t), new(harness.Sink)
		if _, err := c.Subscribe(ctx, "news", func(_ context.Context, p client.Publication) { got.Add(p.Data) }); err != nil {
			t.Fatal(err)
		}
		if err := c.Publish(ctx, "news", []byte("1")); err != nil {
			t.Fatal(err)
		}
		got.Want(t, []byte("1"))
		if err := c.Close(ctx); err != nil {
			t.Error(err)
		}
	}
}

// TestFallbackKeepsPayloads verifies that the HTTP fallback alters no payload of the binary subprotocol, in
// either direction, and that the limits on the size of a message apply to the frames and not to their encoding.
func TestFallbackKeepsPayloads(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"auto", "goroutine"} {
		const limit = 32 << 10
		h := harness.Start(t, harness.Setup{Config: `
edge: {engine: ` + engine + `, max_message_bytes: 32KiB}
auth: {allow_anonymous: true}
channels: [{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]`})
		ended := make(chan error, 1)
		subscribe := func(cfg client.Config) (*client.Client, *harness.Sink) {
			c, got := harness.DialSDK(t, h, cfg), new(harness.Sink)
			if _, err := c.Subscribe(testkit.Context(t), "news",
				func(_ context.Context, p client.Publication) { got.Add(p.Data) }); err != nil {
				t.Fatal(err)
			}
			return c, got
		}
		streaming, streamed := subscribe(client.Config{Dial: new(harness.Firewall).Dial, MaxMessageBytes: limit})
		_, direct := subscribe(client.Config{})
		subscribe(client.Config{Dial: new(harness.Firewall).Dial, MaxMessageBytes: limit / 2,
			OnState: func(_ context.Context, change client.StateChange) {
				if change.From == client.Connected && len(ended) == 0 {
					ended <- change.Err
				}
			}})
		payloads := [][]byte{[]byte("plain text"), []byte(`"quoted"`), []byte(" {\n}\n"), {0, 0xff, '\n'},
			bytes.Repeat([]byte{0xff}, limit-100)}
		for _, data := range payloads {
			if err := streaming.Publish(testkit.Context(t), "news", data); err != nil {
				t.Fatal(err)
			}
		}
		streamed.Want(t, payloads...)
		direct.Want(t, payloads...)
		testkit.Eventually(t, "the client with the lower limit is disconnected", func() bool { return len(ended) > 0 })
		if end, ok := errors.AsType[*client.DisconnectError](<-ended); !ok || end.Code != cause.TooBig {
			t.Errorf("%s: the client with the lower limit ended with %v, want too_big", engine, end)
		}
	}
}

// TestBlockedWebSockets verifies that the SDK falls back to HTTP without losing its session
// or its channel positions. The SDK must return to a WebSocket when WebSockets work again.
func TestBlockedWebSockets(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: `
auth: {allow_anonymous: true}
channels:
  - {pattern: price, subscribe: allow, publish: allow, publish_to: channel, class: history, tags: true}
  - {pattern: '>', subscribe: allow, publish: allow, publish_to: channel}`})
	f := new(harness.Firewall)
	var left atomic.Bool
	c := harness.DialSDK(t, h, client.Config{Dial: f.Dial, OnState: func(_ context.Context, change client.StateChange) {
		if change.From == client.Connected && change.To != client.Closed {
			t.Errorf("the client was disconnected: %v", change.Err)
		}
	}, OnMove: func(context.Context, client.Session) { left.Store(true) }})
	if f.Refused.Load() != 1 {
		t.Errorf("%d WebSockets were refused, want 1", f.Refused.Load())
	}
	ctx := testkit.Context(t)
	for _, data := range []string{"1", "2"} {
		if err := c.PublishTagged(ctx, "price", []byte(data), map[string]string{"in": "eu"}); err != nil {
			t.Fatal(err)
		}
	}
	got := new(harness.Sink)
	_, err := c.SubscribeWith(ctx, client.SubscriptionConfig{
		Channel: "price",
		Latest:  true,
		Filter:  client.Filter{"in": {Prefix: []string{"e"}}},
		Handler: func(_ context.Context, p client.Publication) { got.Add(p.Data) },
	})
	if err != nil {
		t.Fatal(err)
	}
	got.Want(t, []byte("2"))
	session := c.Session().ID

	f.Open.Store(true)
	testkit.Within(t, httpstream.FirstLook+testkit.Patience, "the client leaves the event stream", left.Load)
	if err := c.Publish(ctx, "price", []byte("3")); err != nil { // does not match the tag filter
		t.Fatal(err)
	}
	if err := c.PublishTagged(ctx, "price", []byte("4"), map[string]string{"in": "eu"}); err != nil {
		t.Fatal(err)
	}
	got.Want(t, []byte("2"), []byte("4"))
	if s := c.Session(); s.ID != session || !s.Resumed {
		t.Errorf("got %+v, want session %s again", s, session)
	}
}
