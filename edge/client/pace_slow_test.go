//go:build slow

package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestManyChannelsWithinTheRate verifies that a client restores many subscriptions without
// exceeding the rate limit, and that the application can publish in the meantime. This must
// work whether or not the server reports its limits.
func TestManyChannelsWithinTheRate(t *testing.T) {
	const channels, publications = 600, 60
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		f.rate = limits{perSecond: 100, burst: 200}
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
		connect(t, c)
		var subscribing sync.WaitGroup
		for i := range channels {
			subscribing.Go(func() {
				_, err := c.Subscribe(t.Context(), fmt.Sprint("c", i), func(context.Context, Publication) {})
				if err != nil {
					t.Errorf("subscribe %d: %v", i, err)
				}
			})
		}
		subscribing.Wait()
		pass(10 * time.Second)
		f.kill()
		pass(100 * time.Millisecond)
		for i := range publications {
			if err := c.Publish(t.Context(), "news", []byte("1")); err != nil {
				t.Errorf("publication %d after the reconnect: %v", i, err)
			}
		}
		pass(6 * time.Second)
		f.each(func(conn *fakeConn) {
			if got := len(conn.subs); got != channels {
				t.Errorf("%d channels 6 s after the reconnect, want %d", got, channels)
			}
		})
		if f.dials != 2 || f.overRate != 0 {
			t.Errorf("%d connections and %d commands over the rate, want 2 and none", f.dials, f.overRate)
		}
	})
}

// TestSubscribeWaitsItsTurn verifies that CommandTimeout starts when the subscribe command
// is sent.
func TestSubscribeWaitsItsTurn(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.rate = limits{perSecond: 100, burst: 200}
		c := start(t, f, nil)
		connect(t, c)
		var subscribing sync.WaitGroup
		for i := range 2000 { // 20 s at this rate
			subscribing.Go(func() {
				_, err := c.Subscribe(t.Context(), fmt.Sprint("c", i), func(context.Context, Publication) {})
				if err != nil {
					t.Errorf("subscribe %d: %v", i, err)
				}
			})
		}
		subscribing.Wait()
		f.mu.Lock()
		f.mute = true
		f.mu.Unlock()
		begin := time.Now()
		_, err := c.Subscribe(t.Context(), "last", func(context.Context, Publication) {})
		if took := time.Since(begin); !errors.Is(err, ErrNoAnswer) || took > 2*DefaultCommandTimeout {
			t.Errorf("got %v after %v, want ErrNoAnswer", err, took)
		}
	})
}
