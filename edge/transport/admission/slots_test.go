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

func TestSlots_Next(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var s Slots
	for n := 1; n <= 100; n++ {
		if got, want := s.Next(now, 100), time.Duration(n)*10*time.Millisecond; got != want {
			t.Fatalf("slot %d: got %v, want %v", n, got, want)
		}
	}
	if got := s.Next(now.Add(time.Second/2), 100); got != 510*time.Millisecond {
		t.Errorf("half a second later: got %v, want 510ms", got)
	}
	if got := s.Next(now.Add(time.Hour), 100); got != 10*time.Millisecond {
		t.Errorf("much later: got %v, want the first slot", got)
	}
}
