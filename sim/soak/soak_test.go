package soak

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"hawser/sim/testbed/subscriber"
	"hawser/tests/testkit"
)

// TestRate disconnects one of 100 clients once in ten minutes, which is 0.5% per five minutes.
func TestRate(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		l := newDisconnects()
		for range 100 {
			l.returned(subscriber.Plain, "", 0)
		}
		l.start()
		l.attribute(Crash)
		l.returned(subscriber.Plain, l.left(subscriber.Plain, false), time.Second)
		l.returned(subscriber.Plain, l.left(subscriber.Plain, true), time.Millisecond)
		<-time.After(10 * time.Minute)
		r := &Result{Config: Config{Kinds: []subscriber.Kind{subscriber.Plain}}}
		l.fill(r, nil, nil)
		crash := r.Causes[slices.Index(disconnectCauses, Crash)]
		if r.Disconnects != 1 || r.Peak != 1 || math.Abs(r.Rate-0.5) > 1e-9 || crash.Rate != r.Rate ||
			crash.ReconnectP99 != time.Second {
			t.Errorf("got %+v", r)
		}
	})
}

func TestDefaultSchedule(t *testing.T) {
	cfg, performed := DefaultConfig(), map[Cause]int{}
	for previous := time.Duration(0); ; {
		action, at := cfg.Schedule.next(performed)
		if at >= cfg.Length {
			break
		}
		if at < previous {
			t.Fatalf("%s is due at %v, before the previous action at %v", action, at, previous)
		}
		previous = at
		performed[action]++
	}
	if got, want := fmt.Sprint(performed), "map[crash:1 pause:3 restart:1 upgrade:6]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestCombine checks that a seed always selects the same valid run, and that the seeds cover every feature and action.
func TestCombine(t *testing.T) {
	features, actions := map[Feature]bool{}, map[Cause]bool{}
	for seed := range uint64(200) {
		cfg := Combine(seed, 4)
		if err := cfg.Validate(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		steps := cfg.Combination.Steps
		shorter := Combine(seed, 2).Combination
		if !slices.Equal(shorter.Steps, steps[:max(2, len(shorter.Steps))]) ||
			!slices.Equal(shorter.Features, cfg.Combination.Features) {
			t.Errorf("seed %d: a shorter run selects %+v, want the beginning of %+v", seed, shorter, cfg.Combination)
		}
		for _, f := range cfg.Combination.Features {
			features[f] = true
		}
		for _, s := range steps {
			actions[s.Action] = true
			if !cfg.allows(s.Action) || !cfg.allows(s.During) {
				t.Errorf("seed %d: the features do not allow %v", seed, s)
			}
		}
	}
	if len(features) != 14 || slices.ContainsFunc(drawnActions, func(a Cause) bool { return !actions[a] }) {
		t.Errorf("the seeds cover only %v and %v", features, actions)
	}
}
