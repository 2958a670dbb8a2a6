package hooks

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors/ports"
	appv1 "hawser/proto/app/v1"
	"hawser/tests/testkit"
)

// modelApp simulates the network and the backend, so that tests can use the fake clock.
type modelApp func(ctx context.Context, channel string) result

func (m modelApp) call(ctx context.Context, r *request) result {
	r.exchange.sent.Store(true)
	switch message := r.message.(type) {
	case *appv1.SubscribeHook:
		return m(ctx, message.Channel)
	case *appv1.PublishHook:
		return m(ctx, message.Channel)
	}
	return m(ctx, "")
}

// withModel runs a test against a Client that has the default limits and approves requests
// during an outage.
func withModel(t *testing.T, test func(t *testing.T, start func(modelApp) *Client)) {
	testkit.Bubble(t, func(t *testing.T) {
		test(t, func(app modelApp) *Client {
			r := &counted{outcomes: make(map[Outcome]int)}
			c, err := New(Config{
				URL:         "nats://model",
				Timeout:     DefaultTimeout,
				MaxInFlight: DefaultMaxInFlight,
				AllowOutage: true,
			}, r, r.report)
			if err != nil {
				t.Fatal(err)
			}
			c.caller = app
			t.Cleanup(c.Close)
			return c
		})
	})
}

func refuseAll() result { return readSuccess("subscribe", []byte("false")) }

func hang(ctx context.Context) result {
	<-ctx.Done()
	return result{failure: &Failure{Timeout, ctx.Err()}}
}

// work returns res after d, unless the request is abandoned first.
func work(ctx context.Context, d time.Duration, res result) result {
	select {
	case <-time.After(d):
		return res
	case <-ctx.Done():
		return hang(ctx)
	}
}

// flood sends many subscribe requests concurrently and returns the number that were
// approved.
func flood(c *Client, users, sessions, channels int) int {
	var approved atomic.Int64
	var all sync.WaitGroup
	for i := range users * sessions * channels {
		all.Add(1)
		user := fmt.Sprint("eve", i%users)
		c.Decide(ports.DecisionRequest{
			Tenant:    "demo",
			User:      user,
			Session:   fmt.Sprint(user, " ", i/users%sessions),
			Subscribe: true,
			Channel:   fmt.Sprint("c", i),
		},
			func(_ []byte, err error) {
				if err == nil {
					approved.Add(1)
				}
				all.Done()
			})
	}
	all.Wait()
	return int(approved.Load())
}

func TestHangingApplicationIsAnOutage(t *testing.T) {
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		c := start(func(ctx context.Context, _ string) result { return hang(ctx) })
		if err := subscribe(c, "ann", "doc"); err != nil {
			t.Errorf("the first request: %v", err)
		}
		if got := flood(c, 3, 1, 12); got != 36 {
			t.Errorf("%d of 36 requests were approved during a confirmed outage", got)
		}
	})
}

func TestSlowRequestIsNoOutage(t *testing.T) {
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		var stuck atomic.Int32
		// Three workers; a request for "slow" blocks a worker forever.
		c := start(func(ctx context.Context, channel string) result {
			if stuck.Load() >= 3 {
				return hang(ctx)
			}
			if channel == "slow" {
				stuck.Add(1)
				return hang(ctx)
			}
			return refuseAll()
		})
		for i := range 6 {
			if err := subscribe(c, "eve", "slow"); codeOf(err) != 503 {
				t.Errorf("request %d: got %v, want code 503", i, err)
			}
		}
		if err := subscribe(c, "ann", "doc"); err != nil {
			t.Errorf("another user, after all workers are blocked: %v", err)
		}
	})
}

func TestClientThatBlocksTheApplicationIsNotApproved(t *testing.T) {
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		blocked := func(ctx context.Context, _ string) result { return hang(ctx) }
		c := start(blocked)
		if got := flood(c, 1, 1, 5); got > 0 || subscribe(c, "eve0", "secret") == nil {
			t.Error("a client with parallel requests was approved")
		}
		c = start(blocked)
		_, err := decide(c, ports.DecisionRequest{Tenant: "demo", User: "eve", Data: make([]byte, 2*largeRequestBytes)})
		if err == nil || subscribe(c, "eve", "secret") == nil {
			t.Error("a client with a large request was approved")
		}
		c = start(blocked)
		_, _ = login(c, ports.LoginRequest{
			Tenant:    "demo",
			Handshake: ports.Handshake{Header: map[string]string{"Cookie": strings.Repeat("x", 5000)}},
		})
		if _, err := login(c, ann); err == nil {
			t.Error("a client was approved after an anonymous request with a large cookie")
		}
	})
}

func TestLoadSheddingIsNoOutage(t *testing.T) {
	unavailable := result{failure: newFailure(Unavailable, "status 503")}
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		var busy atomic.Int32
		c := start(func(ctx context.Context, _ string) result {
			defer busy.Add(-1)
			if busy.Add(1) > 5 {
				return unavailable
			}
			return work(ctx, 100*time.Millisecond, refuseAll())
		})
		if got := flood(c, 20, 1, 8); got > 0 {
			t.Errorf("%d requests were approved while the workers were busy", got)
		}
		var requests atomic.Int32
		c = start(func(context.Context, string) result { // a rate limit that responds with 503
			if requests.Add(1) > 60 {
				return unavailable
			}
			return refuseAll()
		})
		for i := range 100 {
			if subscribe(c, "eve", "secret") == nil {
				t.Fatalf("request %d was approved", i)
			}
		}
	})
}

func TestRequestThatBreaksItsConnection(t *testing.T) {
	app := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case strings.Contains(string(body), "reset"):
			panic(http.ErrAbortHandler)
		case len(body) > largeRequestBytes:
			w.WriteHeader(http.StatusBadGateway)
		case strings.Contains(string(body), "down"):
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	c, r := asking(t, app, allowOutage)
	if err := subscribe(c, "eve", "reset"); codeOf(err) != 503 || r.reason != Disconnected {
		t.Errorf("a reset: got %v, reason %q", err, r.reason)
	}
	large := ports.LoginRequest{
		Tenant:    "demo",
		Identity:  ports.Identity{User: "eve"},
		Handshake: ports.Handshake{Header: map[string]string{"Cookie": strings.Repeat("x", 5000)}},
	}
	if _, err := login(c, large); codeOf(err) != 503 {
		t.Errorf("502 for a large cookie: got %v, want code 503", err)
	}
	if err := subscribe(c, "eve", "down"); err != nil {
		t.Errorf("a later outage: %v", err)
	}
	c, r = asking(t, app, useGRPC)
	for range 2 {
		if err := subscribe(c, "eve", "reset"); codeOf(err) != 503 || r.reason != Disconnected {
			t.Errorf("a reset over gRPC: got %v, reason %q", err, r.reason)
		}
	}
}

func TestClientThatCrashesTheApplicationIsNotApproved(t *testing.T) {
	s := httptest.NewUnstartedServer(nil)
	s.Config.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "crash") {
			_ = s.Listener.Close()
			panic(http.ErrAbortHandler)
		}
	})
	s.Start()
	defer s.Close()
	c, r := asking(t, nil, func(cfg *Config) { cfg.URL, cfg.AllowOutage = s.URL, true })
	if err := subscribe(c, "eve", "doc"); err != nil { // net/http retries only on a reused connection
		t.Fatal(err)
	}
	for _, channel := range []string{"crash", "secret"} {
		if err := subscribe(c, "eve", channel); codeOf(err) != 503 {
			t.Errorf("%s: got %v, want code 503", channel, err)
		}
	}
	if err := subscribe(c, "ann", "doc"); err != nil || r.reason != Unreachable {
		t.Errorf("another user: got %v, reason %q", err, r.reason)
	}
}

func TestIgnoredNATSRequestIsNoOutage(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := &counted{outcomes: make(map[Outcome]int)}
		c, err := New(Config{
			URL:         "nats://shop.hooks",
			RequestNATS: func(string, string, []byte, func([]byte, error)) {},
			Timeout:     DefaultTimeout,
			MaxInFlight: DefaultMaxInFlight,
			AllowOutage: true,
		}, r, r.report)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for range 2 {
			if err := subscribe(c, "eve", "secret"); codeOf(err) != 503 || r.reason != Timeout {
				t.Errorf("got %v, reason %q", err, r.reason)
			}
		}
	})
}

func TestStalledResponseIsNoOutage(t *testing.T) {
	var x exchange
	x.sent.Store(true)
	x.received.Store(true)
	if f := x.describeTimeout(time.Second); f.Reason != Invalid {
		t.Errorf("got the reason %q for a response that has begun, want %q", f.Reason, Invalid)
	}
}
