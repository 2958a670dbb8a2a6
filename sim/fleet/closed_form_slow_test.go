//go:build slow

package fleet

import (
	"math"
	"testing"
	"time"
)

// TestCrashHazard verifies that crashes cause 1/MTBF closes per connection-hour, regardless
// of the number of nodes.
func TestCrashHazard(t *testing.T) {
	c := calm(64_000, 32, 2*24*time.Hour)
	c.Faults.CrashMTBF, c.Faults.MachineShare = 24*time.Hour, 0
	c.Operations.Detector = false // with this many crashes, the detector would run continuously
	crashed := row(run(t, c).Causes, "process_crashed")
	crashes := 32 * 2.0 // expected number of crashes
	near(t, "closes per connection hour", crashed.PerConnHour, 1.0/24, 3/math.Sqrt(crashes))
}

// TestLostMachine verifies that clients detect a dead machine by timeout. Detection takes
// at least the pong timeout and at most one ping interval longer.
func TestLostMachine(t *testing.T) {
	c := calm(32_000, 8, 6*time.Hour)
	c.Faults.CrashMTBF, c.Faults.MachineShare = 8*time.Hour, 1
	lost := row(run(t, c).Causes, "machine_lost")
	if lost.Closes == 0 {
		t.Fatal("no machine was lost")
	}
	near(t, "median detection", lost.Detection.P50.Seconds(), 10+25.0/2, 0.05)
	near(t, "p99 detection", lost.Detection.P99.Seconds(), 10+0.99*25, 0.03)
}

// TestBatches verifies that batches give the same results as simulating every second.
func TestBatches(t *testing.T) {
	c := calm(400_000, 8, 2*time.Hour)
	c.Clients, _ = PopulationOf("mixed")
	c.Operations.DeploysPerDay = 12
	batched, exact := newFleet(c), newFleet(c)
	exact.batch = 0
	if batched.batch != maxBatch {
		t.Fatalf("the batch length is %v, want %v", batched.batch, maxBatch)
	}
	got, want := batched.run(), exact.run()
	near(t, "mean online", got.MeanOnline, want.MeanOnline, 0.01)
	near(t, "attempts", float64(got.Attempts), float64(want.Attempts), 0.01)
	for _, w := range want.Causes {
		g := row(got.Causes, w.Name)
		near(t, w.Name+" rate", g.Percent, w.Percent, 0.01+5/math.Sqrt(float64(w.Closes)))
		near(t, w.Name+" reconnect p50", g.Reconnect.P50.Seconds(), w.Reconnect.P50.Seconds(), 0.1)
		near(t, w.Name+" detection p50", g.Detection.P50.Seconds(), w.Detection.P50.Seconds(), 0.1)
	}
}
