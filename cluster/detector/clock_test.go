package detector

import (
	"testing"
	"time"
)

// TestClocks verifies that a clock that differs from the majority is detected, even if it
// is the leader's clock. The result must not depend on the heartbeat's network delay.
func TestClocks(t *testing.T) {
	inWorld(t, 5, 3, func(w *world) {
		wrong := func(want ...time.Duration) {
			t.Helper()
			w.pass(10 * time.Second)
			for i, m := range w.nodes {
				if got := time.Duration(m.off.Load()); (got - want[i]).Abs() > maxClockTrip/2 {
					t.Errorf("%s: clock is off by %v, want %v", m.id, got, want[i])
				}
			}
		}
		wrong(0, 0, 0, 0, 0)
		w.node(0).clock.Store(int64(time.Minute)) // node 0 is the leader
		w.node(3).clock.Store(int64(-20 * time.Second))
		wrong(time.Minute, 0, 0, -20*time.Second, 0)
		w.elect("n1")
		wrong(time.Minute, 0, 0, -20*time.Second, 0)
		w.node(0).clock.Store(0)
		w.node(3).clock.Store(0)
		wrong(0, 0, 0, 0, 0)
	})
}
