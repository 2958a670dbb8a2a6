package health

import (
	"testing"
	"time"
)

// node simulates a node that measures its round trips like cluster/detector and reports
// them to a jitter detector.
type node struct {
	echoes Echoes
	jitter *Jitter
	now    time.Time
	sent   int
	trip   func() time.Duration
	late   func() time.Duration // returns the delay of the node's timers
}

func newNode(l *link) *node {
	return &node{echoes: NewEchoes(30 * time.Millisecond), jitter: NewJitter(begin), now: begin,
		trip: func() time.Duration { return time.Duration(l.sample()) * time.Microsecond },
		late: func() time.Duration { return time.Duration(l.rng.IntN(500)) * time.Microsecond }}
}

// run advances the simulation by d. It returns the time until the cap first fell below
// Full, or 0 if it never did.
func (n *node) run(d time.Duration) (found time.Duration) {
	from := n.now
	for beat := n.now; n.now.Sub(from) < d; n.sent++ {
		n.echoes.RecordLateness(n.now, n.late())
		trip := n.trip()
		alarm := n.echoes.Add(n.now, trip)
		if n.now.Sub(beat) >= time.Second {
			beat = n.now
			n.jitter.Add(n.now, n.echoes.Flush())
		}
		if found == 0 && n.jitter.Cap() != Full {
			found = n.now.Sub(from)
		}
		if alarm {
			n.now = n.now.Add(trip)
		} else {
			n.now = n.now.Add(n.echoes.NextDelay(n.now))
		}
	}
	return found
}

// TestEchoesBusy verifies that bursts of client activity are not mistaken for network
// jitter. Such bursts delay a node's echoes and timers equally.
func TestEchoesBusy(t *testing.T) {
	for _, told := range []bool{true, false} {
		l := normal(t)
		n := newNode(l)
		n.run(5 * time.Minute)
		trip, late := n.trip, n.late
		stall := func() time.Duration {
			if l.rng.IntN(5) > 0 {
				return 0
			}
			return time.Duration(l.rng.IntN(40)) * time.Millisecond
		}
		n.trip = func() time.Duration { return trip() + stall() }
		if told {
			n.late = func() time.Duration { return late() + stall() }
		}
		if found := n.run(10 * time.Minute); (found == 0) != told {
			t.Errorf("its timers are late as well: %v; lost weight after %v (0s: never)", told, found)
		}
	}
}

// TestEchoesLongPath verifies that a node far from NATS is not penalized when a long period
// of high load ends.
func TestEchoesLongPath(t *testing.T) {
	for _, far := range []time.Duration{5, 20} { // multiples of the usual 1 ms round trip
		l := normal(t)
		n := newNode(l)
		trip, late := n.trip, n.late
		busy := true
		stall := func() time.Duration {
			if !busy || l.rng.IntN(5) > 0 {
				return 0
			}
			return time.Duration(l.rng.IntN(40)) * time.Millisecond
		}
		n.trip = func() time.Duration { return far*trip() + stall() }
		n.late = func() time.Duration { return late() + stall() }
		for range 6 {
			if found := n.run(5 * time.Minute); found != 0 {
				t.Errorf("path of %d ms, busy: %v; lost weight after %v", far, busy, found)
			}
			busy = !busy
		}
	}
}
