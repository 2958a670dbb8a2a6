package evacuate

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// TestUnreachableHome verifies when a node disconnects the clients that it relays.
func TestUnreachableHome(t *testing.T) {
	silent := func(ctx context.Context, _ time.Duration) error {
		<-ctx.Done()
		return ctx.Err()
	}
	rejected := func(context.Context, time.Duration) error { return syscall.EHOSTUNREACH }
	stalling := func(ctx context.Context, elapsed time.Duration) error { // for 8 of every 12 seconds
		ticks.Sleep(ctx, 8*time.Second-elapsed%(12*time.Second))
		return ctx.Err()
	}
	stalledHere := func(ctx context.Context, elapsed time.Duration) error {
		ticks.Sleep(context.WithoutCancel(ctx), 20*time.Second-elapsed)
		return ctx.Err()
	}
	for name, c := range map[string]struct {
		probe                       func(ctx context.Context, elapsed time.Duration) error
		isDown, isPaused, isFailing bool
		isLate                      bool
		want                        time.Duration // 0 if the clients stay
	}{
		"the link drops packets":   {probe: silent, want: 10 * time.Second},
		"the link rejects packets": {probe: rejected, want: 10 * time.Second},
		"the home node is down":    {probe: silent, isDown: true, want: 4 * time.Second},
		"this node is cut off":     {probe: silent, isFailing: true, want: 4 * time.Second},
		"the home node upgrades":   {probe: silent, isPaused: true},
		"the home node stalls":     {probe: stalling},
		"this node is late":        {probe: silent, isLate: true, want: 37 * time.Second},
		"this node stalls":         {probe: stalledHere},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began, got := time.Now(), time.Duration(0)
			e := New(Deps{
				Log: slog.New(slog.DiscardHandler),
				View: func() *ring.View {
					home := &clusterv1.Node{Id: "home", State: clusterv1.NodeState_NODE_STATE_ACTIVE}
					if c.isDown {
						home.State = clusterv1.NodeState_NODE_STATE_DOWN
					}
					if c.isPaused {
						home.PausedAtMs = time.Now().UnixMilli()
					}
					return ring.NewView(&clusterv1.State{Nodes: []*clusterv1.Node{home}})
				},
				IsLate:     func() bool { return c.isLate },
				RelayHomes: func() []string { return []string{"home"} },
				Probe:      func(ctx context.Context, _, _ string) error { return c.probe(ctx, time.Since(began)) },
				CloseRelays: func(string) {
					got = time.Since(began)
					cancel()
				},
			})
			e.failing.Store(c.isFailing)
			e.relayLoop(ctx)
			if got != c.want {
				t.Errorf("%s: the relays were closed after %v, want %v", name, got, c.want)
			}
		})
	}
}
