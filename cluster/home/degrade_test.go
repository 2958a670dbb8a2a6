package home

import (
	"testing"
	"time"
)

// TestCondition verifies that a fault is reported immediately, while a recovery is reported
// only after a delay.
func TestCondition(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var c Condition
	for _, look := range []struct {
		after            time.Duration
		carries, evicted bool
		want             string
	}{
		{0, true, false, ""},
		{250 * time.Millisecond, false, false, DegradedNATS},
		{500 * time.Millisecond, true, false, DegradedNATS},
		{1000 * time.Millisecond, true, false, DegradedNATS},
		{1100 * time.Millisecond, false, false, DegradedNATS},
		{2000 * time.Millisecond, true, false, DegradedNATS},
		{2100 * time.Millisecond, true, false, ""},
		{2200 * time.Millisecond, true, true, DegradedEvicted},
		{2250 * time.Millisecond, false, true, DegradedEvicted}, // other nodes take over the sessions
		{2300 * time.Millisecond, false, false, DegradedNATS},
		{3300 * time.Millisecond, true, false, ""},
	} {
		if c = c.Update(start.Add(look.after), look.carries, look.evicted); c.Reason != look.want {
			t.Fatalf("%v: got %q, want %q", look.after, c.Reason, look.want)
		}
	}
}
