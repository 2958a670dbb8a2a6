package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelays(t *testing.T) {
	for _, c := range []struct {
		policy Policy
		want   []time.Duration
	}{
		{Policy{First: 3, Max: 25}, []time.Duration{3, 6, 12, 24, 25, 25}},
		{Policy{First: 9, Max: 5}, []time.Duration{5, 5}},
		{Policy{First: 1 << 62, Max: math.MaxInt64}, []time.Duration{1 << 62, math.MaxInt64, math.MaxInt64}},
	} {
		var last time.Duration
		for n, want := range c.want {
			last = c.policy.Next(last)
			if got := c.policy.Delay(n); got != want || last != want {
				t.Errorf("%+v, step %d: got Delay %d and Next %d, want %d", c.policy, n, got, last, want)
			}
		}
	}
}

func TestDelayAcceptsAnyCount(t *testing.T) {
	p := Policy{First: time.Second, Max: time.Hour}
	for n, want := range map[int]time.Duration{-1: p.First, 34: p.Max, 64: p.Max, math.MaxInt: p.Max} {
		if got := p.Delay(n); got != want {
			t.Errorf("Delay(%d): got %v, want %v", n, got, want)
		}
	}
}
