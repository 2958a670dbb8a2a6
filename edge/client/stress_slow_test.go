//go:build slow

package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
)

// TestStress uses one client from many goroutines over a real socket while the server
// repeatedly drops the connection. Publications on the channel "order" must arrive in
// order, every call must return, and nothing may leak.
func TestStress(t *testing.T) {
	for _, p := range []Protocol{Proto, JSON} {
		t.Run(string(p), func(t *testing.T) { stress(t, p, rand.Uint64()) })
	}
}

func stress(t *testing.T, p Protocol, seed uint64) {
	t.Logf("seed %d", seed)
	f := newFake(t)
	server := f.listen(t, false)
	c := start(t, f, func(cfg *Config) {
		cfg.URL, cfg.Protocol = "ws"+strings.TrimPrefix(server.URL, "http")+"/ws/demo", p
		cfg.Dial = new(net.Dialer).DialContext
		cfg.QueueLen = 4
		cfg.Rand = rand.New(rand.NewPCG(seed, 1))
	})
	connect(t, c)
	last := -1
	ordered := subscribe(t, c, "order", func(_ context.Context, p Publication) {
		var n int
		if _, err := fmt.Sscan(string(p.Data), &n); err != nil || n <= last {
			t.Errorf("order: got %q after %d", p.Data, last)
		}
		last = n
	})
	var users sync.WaitGroup
	users.Go(func() {
		for n := range 200 {
			tolerate(t, c.Publish(t.Context(), "order", fmt.Append(nil, n)))
		}
	})
	for u := range 4 {
		users.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(u)+2))
			for range 50 {
				use(t, c, random)
			}
		})
	}
	users.Go(func() {
		for range 3 {
			f.kill()
			tolerate(t, c.Publish(t.Context(), "any", nil)) // waits for the next connection
		}
	})
	users.Wait()
	if err := ordered.Unsubscribe(t.Context()); err != nil {
		t.Error(err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// use performs one random operation on c.
func use(t *testing.T, c *Client, random *rand.Rand) {
	channel := fmt.Sprintf("c%d", random.IntN(3))
	switch random.IntN(3) {
	case 0:
		_, err := c.RPC(t.Context(), "echo.say", []byte(`"x"`))
		tolerate(t, err)
	case 1:
		tolerate(t, c.Publish(t.Context(), channel, []byte(`1`)))
	case 2:
		sub, err := c.Subscribe(t.Context(), channel, func(context.Context, Publication) {})
		if errors.Is(err, ErrSubscribed) {
			return
		}
		tolerate(t, err)
		if err == nil {
			tolerate(t, sub.Unsubscribe(t.Context()))
		}
	}
}

// tolerate fails the test if err is anything other than nil or a *DisconnectError.
func tolerate(t *testing.T, err error) {
	t.Helper()
	var d *DisconnectError
	if err != nil && !errors.As(err, &d) {
		t.Errorf("got %v", err)
	}
}
