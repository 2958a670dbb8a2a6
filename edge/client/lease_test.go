package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

func refreshedAnswer(life time.Duration) *clientv1.ServerMessage {
	refreshed := &clientv1.Refreshed{ExpiresMs: uint64(life.Milliseconds())}
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Refreshed{Refreshed: refreshed}}
}

// subscribeMany subscribes to n channels at once. The token function may be nil.
func subscribeMany(t *testing.T, c *Client, n int, fn func(context.Context, string) (string, error)) []*Subscription {
	subs := make([]*Subscription, n)
	var calls sync.WaitGroup
	for i := range subs {
		calls.Go(func() {
			var err error
			cfg := SubscriptionConfig{Channel: fmt.Sprint("doc.", i), Handler: new(recorder).handler(), TokenFunc: fn}
			if subs[i], err = c.SubscribeWith(t.Context(), cfg); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	return subs
}

func TestManySubscriptionsRenewWithinTheRateLimit(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		const channels = 500
		f := newFake(t)
		f.rate, f.expiresMs = limits{perSecond: 100, burst: 200}, 10_000
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage { return connectedAnswer(600_000) }
		f.onRefresh = func(string) *clientv1.ServerMessage { return refreshedAnswer(time.Hour) }
		c := start(t, f, func(cfg *Config) { cfg.Protocol, cfg.Token = p, new(issuer).token })
		connect(t, c)
		subscribeMany(t, c, channels, func(context.Context, string) (string, error) { return "doc", nil })
		pass(10 * time.Second)
		renewals := slices.DeleteFunc(f.commands(), func(name string) bool { return name != "refresh doc" })
		if len(renewals) != channels || f.overRate != 0 {
			t.Errorf("got %d renewals and %d rate limit errors, want %d and 0", len(renewals), f.overRate, channels)
		}
		pass(510 * time.Second)
		if !slices.Contains(f.commands(), "refresh token2") {
			t.Error("the renewals have postponed the refresh of the connection's token")
		}
	})
}

func TestCachedSubscriptionTokenCausesNoBusyLoop(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f, expires := newFake(t), time.Now().Add(time.Minute)
		f.expiresMs = 60_000
		f.onRefresh = func(string) *clientv1.ServerMessage {
			if left := time.Until(expires); left >= time.Millisecond {
				return refreshedAnswer(left)
			}
			return errorAnswer(&clientv1.Error{Code: 401})
		}
		c := start(t, f, quiet(p))
		connect(t, c)
		var fetches atomic.Int64
		subscribeMany(t, c, 1, func(context.Context, string) (string, error) { fetches.Add(1); return "cached", nil })
		pass(2 * time.Minute)
		if n := fetches.Load(); n < 3 || n > 8 {
			t.Errorf("got %d fetches, want between 3 and 8", n)
		}
	})
}

func TestChannelsThatLoseTheirGrantShareOneToken(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var i issuer
		var removed atomic.Bool
		f := newFake(t)
		f.onRefresh = func(string) *clientv1.ServerMessage { return refreshedAnswer(0) }
		f.onSubscribe = func(string) *clientv1.Error {
			if removed.Load() {
				return &clientv1.Error{Code: 403}
			}
			return nil
		}
		c := start(t, f, func(cfg *Config) { quiet(p)(cfg); cfg.Token = i.token })
		connect(t, c)
		subs := subscribeMany(t, c, 50, nil)
		removed.Store(true)
		pass(time.Minute)
		for _, sub := range subs {
			end := &clientv1.Unsubscribed{Channel: sub.channel, Error: &clientv1.Error{Code: 409, Temporary: true}}
			f.each(func(conn *fakeConn) {
				f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: end}})
			})
		}
		pass(time.Minute)
		for _, sub := range subs {
			wantCode(t, sub.channel, sub.Err(), 403)
		}
		wantText(t, "token requests", fmt.Sprint(i.reasons), "[connect rejected]")
	})
}
