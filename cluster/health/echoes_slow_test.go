//go:build slow

package health

import (
	"testing"
	"time"
)

// TestEchoesCalm verifies that a healthy node sends few echoes and causes no false alarms.
func TestEchoesCalm(t *testing.T) {
	n := newNode(normal(t))
	const hours = 6
	if found := n.run(hours * time.Hour); found != 0 {
		t.Errorf("lost weight after %v of a quiet path", found)
	}
	if rate := float64(n.sent) / (hours * 3600); rate > 8 {
		t.Errorf("%.1f echoes a second, want 5 and some for odd ones", rate)
	}
	if r := n.jitter.Reading(); r.Samples < jitterSamples || r.Threshold == 0 {
		t.Errorf("got %+v, want enough samples for a verdict", r)
	}
}

// TestEchoesFault verifies that jitter is detected as quickly as it would be at the full
// sampling rate.
func TestEchoesFault(t *testing.T) {
	for range 30 {
		l := normal(t)
		n := newNode(l)
		n.run(5 * time.Minute)
		usual := n.trip
		n.trip = func() time.Duration { return usual() + time.Duration(l.rng.IntN(100))*time.Millisecond }
		if found := n.run(time.Minute); found == 0 || found > 12*time.Second {
			t.Errorf("100 ms of jitter was found after %v, want 12s at most", found)
		}
	}
}
