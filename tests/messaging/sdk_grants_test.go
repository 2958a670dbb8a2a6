//go:build slow

package messaging

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	appv1 "hawser/proto/app/v1"

	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestGoSDKGrants follows subscriptions through the renewal and the end of their grants.
func TestGoSDKGrants(t *testing.T) {
	t.Parallel()
	r := startSDKRig(t, 1, "--auth.leeway=2s")
	for name, story := range map[string]func(sdkRig){"renewal": sdkRenewalStory, "unsubscribe": sdkReturnStory} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			story(sdkRig{t: t, cluster: r.cluster, api: r.api, transport: "proto"})
		})
	}
}

func signGrant(o auth.MintOptions) (string, error) {
	o.Tenant, o.Secret = "demo", harness.Secret
	return auth.Mint(o)
}

func ignorePublication(context.Context, client.Publication) {}

func (r sdkRig) awaitEnd(sub *client.Subscription) error {
	r.t.Helper()
	testkit.Eventually(r.t, "the end of the subscription to "+sub.Channel(), func() bool { return sub.Err() != nil })
	return sub.Err()
}

// A member keeps a channel across renewals, and a removed user loses it.
func sdkRenewalStory(r sdkRig) {
	t, ctx, channel := r.t, testkit.Context(r.t), "doc.renewed"
	var fetches, joins, leaves, interruptions atomic.Int64
	var removed atomic.Bool
	ann := r.dial(client.Config{
		Token:          harness.TokenFunc(harness.MintToken(t, "--user=ann")),
		OnResubscribed: func(context.Context, client.Resubscribed) { interruptions.Add(1) },
	})
	bob := r.dial(client.Config{Token: harness.TokenFunc(harness.MintToken(t, "--user=bob", "--sub="+channel))})
	countAnn := func(n *atomic.Int64) func(context.Context, client.Member) {
		return func(_ context.Context, m client.Member) {
			if m.User == "ann" {
				n.Add(1)
			}
		}
	}
	r.must(bob.SubscribeWith(ctx, client.SubscriptionConfig{
		Channel: channel, Handler: ignorePublication, OnJoin: countAnn(&joins), OnLeave: countAnn(&leaves),
	}))
	got := new(harness.Sink)
	sub, err := ann.SubscribeWith(ctx, client.SubscriptionConfig{
		Channel: channel,
		Handler: func(_ context.Context, p client.Publication) { got.Add(p.Data) },
		TokenFunc: func(context.Context, string) (string, error) {
			if removed.Load() {
				return "", client.ErrUnauthorized
			}
			fetches.Add(1)
			return signGrant(auth.MintOptions{User: "ann", Channel: channel, TTL: 3 * time.Second})
		},
	})
	r.must(sub, err)
	testkit.Eventually(t, "four renewals", func() bool { return fetches.Load() >= 5 })
	r.call("publish", &appv1.PublishRequest{Channel: channel, Data: []byte("1")})
	got.Want(t, []byte("1"))
	if joins.Load() != 1 || leaves.Load() != 0 || interruptions.Load() != 0 {
		t.Errorf("got %d joins, %d leaves and %d interruptions, want only one join",
			joins.Load(), leaves.Load(), interruptions.Load())
	}
	removed.Store(true)
	if err := r.awaitEnd(sub); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("got %v, want ErrUnauthorized", err)
	}
	testkit.Eventually(t, "the leave", func() bool { return leaves.Load() == 1 })
}

// A user who keeps a grant can subscribe again right after the backend's unsubscribe.
func sdkReturnStory(r sdkRig) {
	const own, other = "doc.own", "doc.other"
	t, ctx := r.t, testkit.Context(r.t)
	var removed atomic.Bool
	c := r.dial(client.Config{Token: func(context.Context, client.TokenReason) (string, error) {
		if removed.Load() {
			return signGrant(auth.MintOptions{User: "eve"})
		}
		return signGrant(auth.MintOptions{User: "eve", Subscribe: []string{own}})
	}})
	byToken := func(context.Context, string) (string, error) {
		return signGrant(auth.MintOptions{User: "eve", Channel: other})
	}
	var last *client.Subscription
	for _, cfg := range []client.SubscriptionConfig{{Channel: other, TokenFunc: byToken}, {Channel: own}} {
		cfg.Handler = ignorePublication
		for round := range 3 {
			if round > 0 {
				r.call("unsubscribe", &appv1.UnsubscribeRequest{User: "eve", Channels: []string{cfg.Channel}})
				harness.WantSDKError(t, r.awaitEnd(last), 403)
			}
			sub, err := c.SubscribeWith(ctx, cfg)
			r.must(sub, err)
			last = sub
		}
	}
	removed.Store(true)
	r.must(nil, c.RefreshToken(ctx))
	harness.WantSDKError(t, r.awaitEnd(last), 403)
}
