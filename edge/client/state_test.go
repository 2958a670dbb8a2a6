package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

func quiet(p Protocol) func(*Config) {
	return func(cfg *Config) { cfg.Protocol, cfg.Logger = p, slog.New(slog.DiscardHandler) }
}

func watch(t *testing.T, c *Client, channel string) *SharedState {
	t.Helper()
	state, err := c.Watch(t.Context(), channel)
	if err != nil {
		t.Fatalf("watch %s: %v", channel, err)
	}
	return state
}

func hasCode(err error, code uint32) bool {
	var refused *Error
	return errors.As(err, &refused) && refused.Code == code
}

// TestSlowChangeReader verifies that a loop that does not return neither stalls the client nor
// accumulates the keys that have come and gone.
func TestSlowChangeReader(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) { cfg.Protocol, cfg.QueueLen = p, 1 })
		connect(t, c)
		f.pushState("state:a", Set("old", []byte("1")).proto(), Set("same", []byte("1")).proto())
		state := watch(t, c, "state:a")
		var seen recorder
		first := true
		for change, err := range state.Changes(t.Context()) {
			seen.add("%v %v %d %v", slices.Sorted(maps.Keys(change.Entries)), change.Deleted, change.Position.Seq, err)
			if !first {
				continue
			}
			first = false
			f.pushState("state:a", Delete("old").proto())
			for i := range 500 {
				f.pushState("state:a", Set(fmt.Sprint(i), []byte("1")).proto(), Delete(fmt.Sprint(i-1)).proto())
			}
			pass(time.Second)
			if n := len(state.readers[0].existed); n != 2 || c.Stats().Stalls != 0 {
				t.Errorf("got %d pending keys and %d stalls, want 2 and 0", n, c.Stats().Stalls)
			}
			if err := state.Unsubscribe(t.Context()); err != nil {
				t.Error(err)
			}
		}
		wantText(t, "changes", seen.text(), "[old same] [] 2 <nil>", "[499] [old] 1003 <nil>")
		if len(state.readers) != 0 || state.Current() {
			t.Errorf("got %d readers and Current %v after the end", len(state.readers), state.Current())
		}
	})
}

func TestUpdateWaitsForResubscription(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		var refuse atomic.Bool
		f.onSubscribe = func(string) *clientv1.Error {
			if refuse.Load() {
				return &clientv1.Error{Code: 503, Temporary: true}
			}
			return nil
		}
		c := start(t, f, quiet(p))
		connect(t, c)
		state := watch(t, c, "state:a")
		refuse.Store(true)
		f.kill()
		pass(time.Second)
		if state.Current() {
			t.Error("an interrupted state is current")
		}
		time.AfterFunc(time.Second, func() { refuse.Store(false) })
		_, err := state.Update(t.Context(), Set("cursor", []byte("1")).Ephemeral())
		if pass(time.Second); err != nil || !state.Current() {
			t.Errorf("got error %v and Current %v", err, state.Current())
		}
	})
}

func TestUpdateIfRequiresAPosition(t *testing.T) {
	c := start(t, newFake(t), nil)
	if _, err := c.UpdateIf(t.Context(), "state:a", Position{}, Delete("k")); !hasCode(err, 400) {
		t.Errorf("got %v, want code 400", err)
	}
}

func TestUnusableStateEndsOnlyItsSubscription(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) { quiet(p)(cfg); cfg.MaxMessageBytes = 1024 })
		connect(t, c)
		good, broken, large := watch(t, c, "state:a"), watch(t, c, "state:b"), watch(t, c, "state:c")
		f.pushState("state:b", &clientv1.Operation{Op: "set", Key: "k", Data: []byte("1"), Status: "streaming"})
		f.pushState("state:c", Append("k", strings.Repeat("x", 2000)).proto())
		pass(5 * time.Minute)
		if !good.Current() || broken.Err() == nil || !hasCode(large.Err(), 413) {
			t.Errorf("got Current %v and the errors %v and %v", good.Current(), broken.Err(), large.Err())
		}
	})
}

func TestTokenFuncFailures(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		verdicts, results := make(chan uint32, 10), make(chan error, 10) // without a result, TokenFunc blocks
		f.onSubscribe = func(string) *clientv1.Error {
			if len(verdicts) > 0 {
				return &clientv1.Error{Code: <-verdicts}
			}
			return nil
		}
		c := start(t, f, quiet(p))
		connect(t, c)
		cfg := SubscriptionConfig{Channel: "doc", Handler: new(recorder).handler(), TokenFunc: func(ctx context.Context, _ string) (string, error) {
			select {
			case err := <-results:
				return "token", err
			case <-ctx.Done():
				return "", ctx.Err()
			}
		}}
		script := func(codes []uint32, errs ...error) {
			if len(verdicts)+len(results) > 0 {
				t.Fatalf("%d responses and %d tokens were not used", len(verdicts), len(results))
			}
			for _, code := range codes {
				verdicts <- code
			}
			for _, err := range errs {
				results <- err
			}
		}
		down := errors.New("the issuer is down")
		script(nil, down)
		if _, err := c.SubscribeWith(t.Context(), cfg); !errors.Is(err, down) {
			t.Errorf("got %v, want the error from TokenFunc", err)
		}
		script([]uint32{401, 401, 401}, nil, nil, nil)
		if _, err := c.SubscribeWith(t.Context(), cfg); !hasCode(err, 401) {
			t.Errorf("got %v, want code 401 after three expired tokens", err)
		}
		script([]uint32{403}, nil)
		if _, err := c.SubscribeWith(t.Context(), cfg); !hasCode(err, 403) {
			t.Errorf("got %v, want code 403", err)
		}
		script(nil, nil)
		sub, err := c.SubscribeWith(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		reconnect := func() { f.kill(); pass(20 * time.Second) }
		script(nil) // the token is reused
		reconnect()
		script([]uint32{403}, down, nil)
		reconnect()
		script([]uint32{401}) // the connection ends while TokenFunc is running
		reconnect()
		reconnect()
		if sub.Err() != nil {
			t.Fatalf("the subscription ended: %v", sub.Err())
		}
		script(nil, ErrUnauthorized)
		if pass(time.Minute); !errors.Is(sub.Err(), ErrUnauthorized) {
			t.Errorf("got %v, want ErrUnauthorized", sub.Err())
		}
	})
}
