//go:build slow

package client

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// publish stores a publication and sends it to every subscribed connection, including
// superseded connections.
func (f *fleet) publish(channel string, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &clientv1.Publication{Channel: channel, Seq: uint64(len(f.log) + 1), Data: []byte(strconv.Itoa(n))}
	f.log = append(f.log, p)
	for _, c := range f.all {
		if c.subs[channel] {
			c.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}})
		}
	}
}

// TestMovesUnderLoad moves a client between nodes while it publishes and receives
// publications. With moves alone, the application must see no disruption, and every call
// must execute exactly once. If connections are also cut, each publication must still be
// delivered exactly once.
func TestMovesUnderLoad(t *testing.T) {
	for _, cuts := range []bool{false, true} {
		for seed := range uint64(10) {
			t.Run(fmt.Sprintf("cuts=%v/seed=%d", cuts, seed), func(t *testing.T) {
				bubble(t, func(t *testing.T, p Protocol) { movesUnderLoad(t, p, seed, cuts) })
			})
		}
	}
}

func movesUnderLoad(t *testing.T, p Protocol, seed uint64, cuts bool) {
	const rounds, channels = 300, 3
	f, seen := newFleet(t, p, seed), &recorder{}
	got := make([][]string, channels)
	var moves []Session
	c := start(t, &fake{}, func(cfg *Config) {
		cfg.URL, cfg.Dial, cfg.Protocol = "ws://n0.test/ws/demo", f.dial, p
		cfg.OnMove = func(_ context.Context, now Session) { moves = append(moves, now) }
		cfg.OnState = seen.states()
		cfg.OnGap = func(_ context.Context, g Gap) error { seen.add("gap %+v", g); return nil }
	})
	connect(t, c)
	for i := range channels {
		subscribe(t, c, fmt.Sprintf("c%d", i), func(_ context.Context, p Publication) {
			got[i] = append(got[i], string(p.Data))
		})
	}
	var calls sync.WaitGroup
	for n := range rounds {
		f.publish(fmt.Sprintf("c%d", n%channels), n)
		calls.Go(func() {
			if err := c.Publish(t.Context(), "in", fmt.Appendf(nil, "%d", n)); err != nil && !cuts {
				t.Errorf("publish %d: %v", n, err)
			}
		})
		f.mu.Lock()
		move, cut, pause := f.random.IntN(8) == 0, cuts && f.random.IntN(40) == 0, f.random.IntN(6)
		f.mu.Unlock()
		if move || cut {
			f.disturb(cut)
		}
		if cuts {
			pause *= 40 // keeps the client connected for much of the test
		}
		<-time.After(time.Duration(pause) * time.Millisecond)
	}
	calls.Wait()
	pass(time.Minute)
	want := make([][]string, channels)
	for n := range rounds {
		want[n%channels] = append(want[n%channels], strconv.Itoa(n))
	}
	for i := range channels {
		if !slices.Equal(got[i], want[i]) {
			t.Errorf("c%d: got %v", i, got[i])
		}
	}
	stats := c.Stats()
	t.Logf("%d moves, %d attempts, %d duplicates dropped, %d commands repeated",
		stats.Moves, stats.Attempts, stats.Duplicates, f.superseded)
	text := seen.text()
	sawUnexpectedEvent := !cuts && text != "connected"
	if strings.Contains(text, "gap") || sawUnexpectedEvent {
		t.Errorf("the application saw\n%s", text)
	}
	if !cuts {
		if stats.Moves < 5 || len(moves) != int(stats.Moves) || moves[len(moves)-1] != c.Session() {
			t.Errorf("%d moves, of which the application saw %d: %v", stats.Moves, len(moves), moves)
		}
	}
	for n := range rounds {
		if k := f.done[strconv.Itoa(n)]; !cuts && k != 1 {
			t.Errorf("publish %d was done %d times", n, k)
		}
	}
	synctest.Wait()
}
