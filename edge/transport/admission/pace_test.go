package admission

import (
	"testing"
	"time"
)

func TestPaceSlots(t *testing.T) {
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
