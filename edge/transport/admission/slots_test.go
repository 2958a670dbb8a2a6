package admission

import (
	"testing"
	"time"
)

func TestSlots(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var s Slots
	spread := map[int]int{}
	for range 12_000 {
		spread[rateRefusal(&s, now, 100).RetryAfter]++
	}
	for seconds := 1; seconds <= 60; seconds++ {
		if n := spread[seconds]; n != 200 {
			t.Errorf("%d come back after %d s, want 200", n, seconds)
		}
	}
	if len(spread) != 60 {
		t.Errorf("Retry-After has %d values, want 60", len(spread))
	}
}
