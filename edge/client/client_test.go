package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// bubble runs a scenario in virtual time, once with each subprotocol.
func bubble(t *testing.T, story func(t *testing.T, p Protocol)) {
	for _, p := range []Protocol{Proto, JSON} {
		t.Run(string(p), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) { story(t, p) })
		})
	}
}

func connect(t *testing.T, c *Client) {
	t.Helper()
	if err := c.Connect(t.Context()); err != nil {
		t.Fatalf("connect: %v", err)
	}
}

func subscribe(t *testing.T, c *Client, channel string, h Handler) *Subscription {
	t.Helper()
	sub, err := c.Subscribe(t.Context(), channel, h)
	if err != nil {
		t.Fatalf("subscribe %s: %v", channel, err)
	}
	return sub
}

// pass advances virtual time by d and waits until all goroutines are blocked.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func wantText(t *testing.T, what, got string, want ...string) {
	t.Helper()
	if got != strings.Join(want, "\n") {
		t.Errorf("%s: got\n%s\nwant\n%s", what, got, strings.Join(want, "\n"))
	}
}

func TestConversation(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var seen recorder
		f := newFake(t)
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p; cfg.OnState = seen.states() })
		connect(t, c)
		synctest.Wait()
		sub := subscribe(t, c, "news", seen.handler())
		for i := range 3 {
			if err := c.Publish(t.Context(), "news", fmt.Appendf(nil, `{"n":%d}`, i)); err != nil {
				t.Fatalf("publish: %v", err)
			}
		}
		answer, err := c.RPC(t.Context(), "echo.say", []byte(`"hi"`))
		if err != nil || string(answer) != `"hi"` {
			t.Errorf("rpc: got %q and %v", answer, err)
		}
		synctest.Wait() // Unsubscribe discards publications that are still queued
		if err := sub.Unsubscribe(t.Context()); err != nil || sub.Err() != nil {
			t.Errorf("unsubscribe: got %v and %v", err, sub.Err())
		}
		f.push("news", []byte(`"late"`))
		synctest.Wait()
		if got, want := c.Session(), (Session{ID: "s1", User: "ann", Node: "n1"}); got != want {
			t.Errorf("session: got %+v, want %+v", got, want)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Errorf("close: %v", err)
		}
		wantText(t, "callbacks", seen.text(), "connected", `news={"n":0}`, `news={"n":1}`, `news={"n":2}`, "closed")
		want := []string{"connect", "subscribe news", "publish news", "publish news", "publish news", "rpc echo.say", "unsubscribe news"}
		if got := f.commands(); !slices.Equal(got, want) {
			t.Errorf("commands: got %v, want %v", got, want)
		}
	})
}

func TestRefusals(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		f.onSubscribe = func(string) *clientv1.Error { return &clientv1.Error{Code: 403, Message: "not yours"} }
		f.onPublish = func(*clientv1.Publish) *clientv1.Error {
			return &clientv1.Error{Code: 503, Message: "no NATS", Temporary: true}
		}
		f.onRPC = func(*clientv1.Rpc) (*clientv1.ServerMessage, bool) {
			return errorAnswer(&clientv1.Error{Code: 1001, Message: "app says no"}), true
		}
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
		connect(t, c)
		_, err := c.Subscribe(t.Context(), "secret", func(context.Context, Publication) {})
		wantError(t, "subscribe", err, &Error{403, "not yours", false})
		wantError(t, "publish", c.Publish(t.Context(), "news", nil), &Error{503, "no NATS", true})
		_, err = c.RPC(t.Context(), "app.op", nil)
		wantError(t, "rpc", err, &Error{1001, "app says no", false})
		f.onSubscribe = nil // the failed attempt left no subscription behind
		subscribe(t, c, "secret", func(context.Context, Publication) {})
		_, err = c.Subscribe(t.Context(), "secret", func(context.Context, Publication) {})
		if !errors.Is(err, ErrSubscribed) {
			t.Errorf("second subscribe: got %v, want ErrSubscribed", err)
		}
	})
}

func TestTemporaryRefusalOfConnect(t *testing.T) {
	const retryAfter = 5 * time.Second
	for name, tc := range map[string]struct {
		status    uint32
		after     *clientv1.ServerMessage
		wantCode  cause.Code
		wantDelay time.Duration
	}{
		"tenant limit":          {429, disconnectMessage(cause.TenantLimit, retryAfter), cause.TenantLimit, retryAfter},
		"overload":              {503, disconnectMessage(cause.Overload, retryAfter), cause.Overload, retryAfter},
		"no disconnect message": {429, nil, cause.RateLimited, refusalGrace},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, p Protocol) {
				f, attempts := newFake(t), 0
				f.afterError = tc.after
				f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
					if attempts++; attempts == 1 {
						return errorAnswer(&clientv1.Error{Code: tc.status, Message: "try again later", Temporary: true})
					}
					return connectedAnswer(0)
				}
				failures := make(chan *DisconnectError, 8)
				connect(t, start(t, f, func(cfg *Config) {
					cfg.Protocol = p
					cfg.OnState = func(_ context.Context, change StateChange) {
						if change.Err != nil {
							failures <- change.Err
						}
					}
				}))
				if got := <-failures; got.Code != tc.wantCode || got.Reason != "try again later" {
					t.Errorf("got %v, want code %d and the server's message", got, tc.wantCode)
				}
				if delay := f.when[1].Sub(f.when[0]); delay < tc.wantDelay {
					t.Errorf("the client retried after %v, want at least %v", delay, tc.wantDelay)
				}
			})
		})
	}
}

func wantError(t *testing.T, what string, err error, want *Error) {
	t.Helper()
	var got *Error
	if !errors.As(err, &got) || *got != *want {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func TestBadNamesNeverReachTheServer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		connect(t, c)
		for _, name := range []string{"", "a\nb", " a", "*", "a.>", strings.Repeat("x", 300)} {
			if err := c.Publish(t.Context(), name, nil); err == nil {
				t.Errorf("publish to %q: no error", name)
			}
			if _, err := c.Subscribe(t.Context(), name, func(context.Context, Publication) {}); err == nil {
				t.Errorf("subscribe to %q: no error", name)
			}
			if _, err := c.RPC(t.Context(), name, nil); err == nil {
				t.Errorf("rpc of %q: no error", name)
			}
		}
		if _, err := c.Subscribe(t.Context(), "news", nil); err == nil {
			t.Error("subscribe with a nil handler: no error")
		}
		if got := f.commands(); !slices.Equal(got, []string{"connect"}) {
			t.Errorf("commands: got %v", got)
		}
	})
}

func TestCallsEndWithTheirContext(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		if err := c.Publish(t.Context(), "news", nil); !errors.Is(err, ErrNotConnected) {
			t.Errorf("before Connect: got %v, want ErrNotConnected", err)
		}
		connect(t, c)
		f.mu.Lock()
		f.mute = true
		f.mu.Unlock()
		begin := time.Now()
		if err := c.Publish(t.Context(), "news", nil); !errors.Is(err, ErrNoAnswer) {
			t.Errorf("without a deadline: got %v, want ErrNoAnswer", err)
		}
		if got := time.Since(begin); got != DefaultCommandTimeout {
			t.Errorf("without a deadline: waited %v, want %v", got, DefaultCommandTimeout)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.RPC(ctx, "svc.op", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a deadline: got %v", err)
		}
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Subscribe(ctx, "news", func(context.Context, Publication) {}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("subscribe: got %v", err)
		}
		synctest.Wait()
		if got := f.commands(); got[len(got)-1] != "unsubscribe news" {
			t.Errorf("commands: got %v, want the given-up subscription to be unsubscribed", got)
		}
	})
}

func TestReconnectResubscribesAndResumes(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var seen recorder
		f := newFake(t)
		var resumes []string
		f.onConnect = func(m *clientv1.Connect) *clientv1.ServerMessage {
			resumes = append(resumes, m.ResumeToken)
			return connectedAnswer(0)
		}
		c := start(t, f, func(cfg *Config) {
			cfg.Protocol, cfg.OnState = p, seen.states()
			cfg.OnResubscribed = func(_ context.Context, r Resubscribed) { seen.add("again %s", r.Channel) }
		})
		connect(t, c)
		synctest.Wait()
		subscribe(t, c, "b", seen.handler())
		subscribe(t, c, "a", seen.handler())
		gone := subscribe(t, c, "c", seen.handler())
		if err := gone.Unsubscribe(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.push("a", []byte("1"))
		synctest.Wait()
		f.kill()
		synctest.Wait()
		pass(machine.BackoffFirst)
		f.push("b", []byte("2"))
		synctest.Wait()
		wantText(t, "callbacks", seen.text(), "connected", "a=1", "suspended: peer_lost", "connected",
			"again a", "again b", "b=2")
		want := []string{"connect", "subscribe b", "subscribe a", "subscribe c", "unsubscribe c", "connect", "subscribe a", "subscribe b"}
		if got := f.commands(); !slices.Equal(got, want) {
			t.Errorf("commands: got %v, want %v", got, want)
		}
		if !slices.Equal(resumes, []string{"", "r1"}) {
			t.Errorf("resume tokens: got %q", resumes)
		}
	})
}

func TestRetryAfterIsAFloor(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		connect(t, c)
		begin := time.Now()
		f.disconnect(cause.Shutdown, 7*time.Second)
		synctest.Wait()
		state, err := c.State()
		if state != Suspended || err.Cause.Code != cause.Shutdown || err.RetryAfter != 7*time.Second {
			t.Errorf("got %v, %+v", state, err)
		}
		connect(t, c) // waits for the connection
		if got := f.when[1].Sub(begin); got < 7*time.Second || got > 7*time.Second+machine.BackoffFirst {
			t.Errorf("came back after %v, want 7s and at most %v", got, machine.BackoffFirst)
		}
	})
}

// TestCutOfAWorkingConnectionResetsTheBackoff imitates a CDN that cuts every connection.
func TestCutOfAWorkingConnectionResetsTheBackoff(t *testing.T) {
	for _, tc := range []struct {
		name   string
		life   time.Duration
		end    func(*fake)
		resets bool
	}{
		{"a cut after 20s", 20 * time.Second, (*fake).kill, true},
		{"a cut after 5s", 5 * time.Second, (*fake).kill, false},
		{"a slow consumer", 20 * time.Second, func(f *fake) { f.disconnect(cause.SlowConsumer, 0) }, false},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			f := newFake(t)
			c := start(t, f, nil)
			connect(t, c)
			var longest time.Duration
			for range 8 {
				pass(tc.life)
				begin := time.Now()
				tc.end(f)
				synctest.Wait()
				connect(t, c) // waits for the connection
				longest = max(longest, time.Since(begin))
			}
			if got := longest == 0; got != tc.resets {
				t.Errorf("%s: the longest reconnect took %v; got reset %v, want %v", tc.name, longest, got, tc.resets)
			}
		})
	}
}

// TestNoHotLoop verifies that only the first reconnect is immediate if the server closes every
// connection as soon as it has accepted it.
func TestNoHotLoop(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) {
			cfg.OnState = func(_ context.Context, change StateChange) {
				if change.To == Connected {
					f.kill()
				}
			}
		})
		_ = c.Connect(t.Context())
		pass(time.Minute)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.dials < 3 || f.dials > 15 || !f.when[1].Equal(f.when[0]) {
			t.Errorf("got dials at %v, want a second one at once, and then a backoff", f.when)
		}
	})
}

func TestAttemptsBackOffWithFullJitter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.refused = 12
		c := start(t, f, nil)
		connect(t, c)
		last := f.when[0]
		distinct := make(map[time.Duration]bool)
		for n, at := range f.when[1:] {
			pause := at.Sub(last)
			if pause < 0 || pause > machine.Backoff(n) {
				t.Errorf("pause %d is %v: want at most %v", n, pause, machine.Backoff(n))
			}
			distinct[pause] = true
			last = at
		}
		if len(f.when) != 13 || len(distinct) < 12 {
			t.Errorf("%d attempts, %d different pauses", len(f.when), len(distinct))
		}
		if got := c.Stats().Attempts; got != 13 {
			t.Errorf("stats: got %d attempts", got)
		}
	})
}

func TestStopAdviceFails(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		connect(t, c)
		subscribe(t, c, "news", func(context.Context, Publication) {})
		f.disconnect(cause.Replaced, 0)
		synctest.Wait()
		err := c.Publish(t.Context(), "news", nil)
		var d *DisconnectError
		if !errors.As(err, &d) || d.Cause.Code != cause.Replaced {
			t.Errorf("publish: got %v, want replaced", err)
		}
		pass(time.Hour)
		if f.dials != 1 {
			t.Errorf("got %d dials, want 1: stop means stop", f.dials)
		}
		connect(t, c) // the application reconnects explicitly
		synctest.Wait()
		if got := f.commands(); got[len(got)-1] != "subscribe news" {
			t.Errorf("commands: got %v, want the subscription back", got)
		}
	})
}

// TestReplacedByStrayMove covers a node that processes the connect command of an abandoned
// move after the client's connection has become stable.
func TestReplacedByStrayMove(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.dials == 2 {
				return nil
			}
			m := connectedAnswer(0)
			m.GetConnected().Resumed = f.dials > 1
			return m
		}
		c := start(t, f, nil)
		connect(t, c)
		pass(DefaultStableAfter - 5*time.Second)
		for _, url := range []string{"ws://b", "ws://c"} {
			f.each(func(conn *fakeConn) {
				f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Move{Move: &clientv1.Move{Url: url, WithinMs: 1000}}})
			})
			pass(time.Second)
		}
		pass(10 * time.Second)
		f.disconnect(cause.Replaced, 0)
		pass(time.Second)
		if state, err := c.State(); state != Connected || f.dials != 4 {
			t.Errorf("got %v after %d dials (%v), want connected after 4", state, f.dials, err)
		}
	})
}

func TestCloseFrameAloneIsEnough(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for code, want := range map[cause.Code]State{cause.Overload: Connecting, cause.Kicked: Failed, cause.SessionLimit: Failed, 4999: Connecting} {
			f := newFake(t)
			c := start(t, f, nil)
			connect(t, c)
			f.mu.Lock()
			f.mute = true // keeps the immediate reconnect from succeeding
			f.mu.Unlock()
			f.each(func(conn *fakeConn) { _ = conn.ws.WriteClose(uint16(code), []byte("why")) })
			synctest.Wait()
			state, err := c.State()
			if state != want || err.Code != code || err.Reason != "why" {
				t.Errorf("code %d: got %v, %+v, want %v", code, state, err, want)
			}
		}
	})
}

// TestSilenceIsLoss verifies that the client detects a vanished host, which never closes
// the connection. Detection takes 15s if the server's ping interval is 25s and its pong
// timeout is 10s.
func TestSilenceIsLoss(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			m := connectedAnswer(0)
			m.GetConnected().PingMs, m.GetConnected().PongMs = 25_000, 10_000
			return m
		}
		c := start(t, f, nil)
		connect(t, c)
		pass(time.Hour) // an idle server still responds to pings
		pass(3 * time.Second)
		f.each(func(conn *fakeConn) { _ = conn.ws.WritePing(nil) }) // shows that the server is alive
		f.mu.Lock()
		f.gone = true
		f.mu.Unlock()
		pass(14 * time.Second)
		if state, _ := c.State(); state != Connected {
			t.Errorf("after 14s of silence: got %v, want connected", state)
		}
		pass(time.Second)
		if _, err := c.State(); err == nil || err.Cause.Code != cause.PeerLost || !strings.Contains(err.Error(), "no response to a ping") {
			t.Errorf("after 15s of silence: got %v", err)
		}
	})
}

func TestConnectTimeout(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.mute = true
		c := start(t, f, func(cfg *Config) { cfg.ConnectTimeout = 3 * time.Second })
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		err := c.Connect(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "connection not established within ConnectTimeout (3s)") {
			t.Errorf("got %v", err)
		}
	})
}

func TestRevokedSubscriptions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		connect(t, c)
		ended := subscribe(t, c, "ended", func(context.Context, Publication) {})
		rests := subscribe(t, c, "rests", func(context.Context, Publication) {})
		push := func(channel string, e *clientv1.Error) {
			f.each(func(conn *fakeConn) {
				f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{
					Unsubscribed: &clientv1.Unsubscribed{Channel: channel, Error: e}}})
			})
		}
		refusals := 3
		f.onSubscribe = func(string) *clientv1.Error {
			if refusals--; refusals >= 0 {
				return &clientv1.Error{Code: 503, Message: "later", Temporary: true}
			}
			return nil
		}
		push("ended", &clientv1.Error{Code: 403, Message: "no more"})
		push("rests", &clientv1.Error{Code: 503, Message: "later", Temporary: true})
		push("unknown", nil)
		<-ended.Done()
		wantError(t, "ended", ended.Err(), &Error{403, "no more", false})
		pass(time.Minute)
		got := strings.Join(f.commands(), ", ")
		want := "connect, subscribe ended, subscribe rests" + strings.Repeat(", subscribe rests", 4)
		if got != want || rests.Err() != nil {
			t.Errorf("got %q and %v, want %q", got, rests.Err(), want)
		}
	})
}

func TestDirect(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var seen recorder
		f := newFake(t)
		c := start(t, f, func(cfg *Config) {
			cfg.Protocol = p
			cfg.OnDirect = func(_ context.Context, data []byte) { seen.add("%s", data) }
		})
		connect(t, c)
		f.each(func(conn *fakeConn) {
			f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: []byte(`{"a":1}`)}}})
		})
		synctest.Wait()
		wantText(t, "direct", seen.text(), `{"a":1}`)
	})
}

func TestCloseWhileHandlerBlocks(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) { cfg.QueueLen = 1 })
		connect(t, c)
		calls := 0
		subscribe(t, c, "news", func(ctx context.Context, _ Publication) { calls++; <-ctx.Done() })
		go func() {
			for range 5 {
				f.push("news", nil)
			}
		}()
		synctest.Wait()
		if err := c.Close(t.Context()); err != nil {
			t.Errorf("close: %v", err)
		}
		if calls != 1 {
			t.Errorf("handler was called %d times, want 1: Close delivers nothing more", calls)
		}
	})
}

func TestCloseCutsAServerThatDoesNotAnswer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		connect(t, c)
		stuck := make(chan struct{})
		f.onPublish = func(*clientv1.Publish) *clientv1.Error { <-stuck; return nil }
		failed := make(chan error)
		go func() { failed <- c.Publish(t.Context(), "news", nil) }()
		synctest.Wait()
		begin := time.Now()
		if err := c.Close(t.Context()); err != nil {
			t.Errorf("close: %v", err)
		}
		if got := time.Since(begin); got > finishTimeout+closeTimeout {
			t.Errorf("close took %v, want at most %v", got, finishTimeout+closeTimeout)
		}
		if err := <-failed; err == nil {
			t.Error("publish under way: no error")
		}
		close(stuck)
	})
}

func TestCloseEndsWithItsContext(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, nil)
		connect(t, c)
		release := make(chan struct{})
		subscribe(t, c, "news", func(context.Context, Publication) { <-release }) // ignores its context
		f.push("news", nil)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("close: got %v, want deadline exceeded", err)
		}
		close(release)
	})
}

func TestAfterClose(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		for _, connected := range []bool{false, true} {
			c := start(t, f, nil)
			var sub *Subscription
			if connected {
				connect(t, c)
				sub = subscribe(t, c, "news", func(context.Context, Publication) {})
			}
			for range 2 {
				if err := c.Close(t.Context()); err != nil {
					t.Errorf("close: %v", err)
				}
			}
			_, subErr := c.Subscribe(t.Context(), "news", func(context.Context, Publication) {})
			for name, err := range map[string]error{"connect": c.Connect(t.Context()), "publish": c.Publish(t.Context(), "a", nil), "subscribe": subErr} {
				if !errors.Is(err, ErrClosed) {
					t.Errorf("%s after close: got %v, want ErrClosed", name, err)
				}
			}
			if connected {
				<-sub.Done()
				if !errors.Is(sub.Err(), ErrClosed) {
					t.Errorf("subscription: got %v, want ErrClosed", sub.Err())
				}
				if err := sub.Unsubscribe(t.Context()); err != nil {
					t.Errorf("unsubscribe: %v", err)
				}
			}
		}
	})
}

func TestCloseWhileSuspended(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.refused = 1000
		c := start(t, f, nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := c.Connect(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "refused") {
			t.Errorf("connect: got %v", err)
		}
		begin := time.Now()
		if err := c.Close(t.Context()); err != nil || time.Since(begin) != 0 {
			t.Errorf("close: %v after %v", err, time.Since(begin))
		}
	})
}

// TestStatesThatHandlersMiss verifies that a slow OnState callback may skip states but is
// always notified that its connection was lost.
func TestStatesThatHandlersMiss(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		var told []StateChange
		c := start(t, f, func(cfg *Config) {
			cfg.OnState = func(_ context.Context, change StateChange) {
				told = append(told, change)
				<-time.After(10 * time.Second)
			}
		})
		connect(t, c)
		pass(15 * time.Second) // the callback is still handling the Connected state
		f.mu.Lock()
		f.refused = 5
		f.mu.Unlock()
		f.each(func(conn *fakeConn) { _ = conn.ws.NetConn().Close() })
		pass(10 * time.Minute)
		state, losses := Initialized, 0
		for _, change := range told {
			if change.From != state {
				t.Errorf("got a change from %v, after one to %v", change.From, state)
			}
			if change.From == Connected {
				losses++
				if change.Err == nil {
					t.Errorf("got %v, want why", change)
				}
			}
			state = change.To
		}
		if losses != 1 || state != Connected {
			t.Errorf("got %d losses and %v at the end in %v, want one, and connected", losses, state, told)
		}
	})
}
