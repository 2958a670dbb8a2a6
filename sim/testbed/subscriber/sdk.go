package subscriber

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"hawser/edge/client"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// runSDK runs one instance of the Go SDK until it gives up or ctx is done.
func (c *Client) runSDK(ctx context.Context) error {
	attempt, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var sdk *client.Client // set before the SDK calls back
	sdk, err := client.New(c.sdkConfig(fail, func() { c.connected(sdk.Session().Node) }))
	if err != nil {
		return err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = sdk.Close(closing) // the client expects nothing further
	}()
	if sdk.Connect(attempt) != nil {
		return nil
	}
	follow := c.followPublications
	if c.Account.Feed().Class == ledger.State {
		follow = c.followState
	}
	if reason := follow(attempt, sdk); reason != nil && ctx.Err() == nil {
		c.Account.Abandoned(reason.Error())
	}
	return nil
}

func (c *Client) sdkConfig(fail context.CancelCauseFunc, connected func()) client.Config {
	cfg := client.Config{
		URL:         "ws://" + testbed.BalancerAddress + "/ws/" + c.Tenant,
		TLS:         c.TLS,
		Dial:        c.dial,
		StableAfter: c.StableAfter,
		Logger:      slog.New(slog.DiscardHandler),
		OnState: func(_ context.Context, change client.StateChange) {
			if change.From == client.Connected && change.Err != nil {
				c.ended()
			}
			if change.To == client.Connected {
				connected()
			}
			if change.To == client.Failed {
				fail(fmt.Errorf("the SDK has failed: %v", change.Err))
			}
		},
		OnResubscribed: func(context.Context, client.Resubscribed) { c.subscribed() },
		OnDirect:       func(_ context.Context, data []byte) { c.Account.Received(data) },
		OnDegraded:     func(_ context.Context, d client.Degraded) { c.Account.Degraded(d.On) },
		OnMove: func(context.Context, client.Session) {
			connected()
			c.Account.Moved()
		},
		OnGap: func(context.Context, client.Gap) error {
			c.Account.Gap()
			return nil
		},
	}
	if c.TLS != nil {
		cfg.URL = "wss" + cfg.URL[len("ws"):]
	}
	if c.Kind == SDKJSON {
		cfg.Protocol = client.JSON
	}
	if c.Token() != "" {
		cfg.Token = func(context.Context, client.TokenReason) (string, error) { return c.Token(), nil }
	}
	return cfg
}

// followPublications returns why an established subscription has ended, or nil if it was never established.
func (c *Client) followPublications(ctx context.Context, sdk *client.Client) error {
	s, err := sdk.Subscribe(ctx, c.Channel, func(_ context.Context, p client.Publication) {
		c.handlePublication(p.Data, p.Event, p.Tags)
	})
	if err != nil {
		return nil
	}
	c.subscribed()
	select {
	case <-s.Done():
		return s.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// followState is like followPublications for a state channel.
func (c *Client) followState(ctx context.Context, sdk *client.Client) error {
	s, err := sdk.Watch(ctx, c.Channel)
	if err != nil {
		return nil
	}
	c.subscribed()
	entries := map[string]string{}
	for change, err := range s.Changes(ctx) {
		if err != nil {
			return err
		}
		for _, key := range change.Deleted {
			delete(entries, key)
		}
		for key, entry := range change.Entries {
			entries[key] = string(entry.Data())
		}
		c.Account.ReceivedState(fmt.Sprint(change.Position), entries)
	}
	return s.Err()
}
