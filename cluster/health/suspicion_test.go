package health

import (
	"strings"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// steady returns the Suspicion of a node that has sent a heartbeat every second for two
// minutes.
func steady() (Suspicion, time.Time) {
	s, now := NewSuspicion(begin), begin
	for range 120 {
		now = now.Add(time.Second)
		s.RecordHeartbeat(now)
	}
	return s, now
}

func TestSuspicionByMissedBeats(t *testing.T) {
	p := DefaultPolicy()
	s := NewSuspicion(begin) // phi does not apply without recorded intervals
	for _, test := range []struct {
		silence time.Duration
		missed  int
		suspect bool
	}{
		{0, 0, false}, {1290 * time.Millisecond, 0, false}, {1300 * time.Millisecond, 1, false},
		{3200 * time.Millisecond, 2, false}, {3300 * time.Millisecond, 3, true}, {time.Hour, 3599, true},
	} {
		now := after(test.silence)
		if got := s.Missed(now, p.Heartbeat); got != test.missed {
			t.Errorf("%v of silence: got %d missed, want %d", test.silence, got, test.missed)
		}
		if why, got := s.Suspect(now, p); got != test.suspect {
			t.Errorf("%v of silence: suspect %v (%s), want %v", test.silence, got, why, test.suspect)
		}
	}
}

// TestSuspicionByPhi verifies that phi detects the failure of a node with regular
// heartbeats within 3 seconds, which is sooner than counting missed heartbeats.
func TestSuspicionByPhi(t *testing.T) {
	p := DefaultPolicy()
	s, now := steady()
	if _, yes := s.Suspect(now.Add(2300*time.Millisecond), p); yes {
		t.Error("suspect after 2.3 s: too soon")
	}
	why, yes := s.Suspect(now.Add(2800*time.Millisecond), p)
	if !yes || !strings.Contains(why, "phi") {
		t.Errorf("after 2.8 s: got %v %q, want it suspect by phi", yes, why)
	}
	if phi := s.Phi(now.Add(time.Hour)); phi < phiLimit || phi > 400 {
		t.Errorf("phi %v after an hour, want it large and finite", phi)
	}
	if phi := s.Phi(now); phi > 1 {
		t.Errorf("phi %v right after a beat, want below 1", phi)
	}
}

// TestSuspicionOfUnsteady verifies that phi allows more time for a node with irregular
// heartbeats, but that the limit on missed heartbeats still applies.
func TestSuspicionOfUnsteady(t *testing.T) {
	rng := testkit.Random(t)
	s, now := NewSuspicion(begin), begin
	for range 120 {
		now = now.Add(time.Duration(200+rng.IntN(2500)) * time.Millisecond)
		s.RecordHeartbeat(now)
	}
	p := DefaultPolicy()
	if why, yes := s.Suspect(now.Add(2900*time.Millisecond), p); yes {
		t.Errorf("suspect after 2.9 s: %s", why)
	}
	if _, yes := s.Suspect(now.Add(3300*time.Millisecond), p); !yes {
		t.Error("not suspect after three missed beats")
	}
}

func TestExcuse(t *testing.T) {
	s, now := steady()
	s.ResetSilence(now.Add(time.Minute))
	if why, yes := s.Suspect(now.Add(time.Minute+time.Second), DefaultPolicy()); yes {
		t.Errorf("suspect although excused: %s", why)
	}
}

func TestPhiRespectsAHigherSetting(t *testing.T) {
	p := DefaultPolicy()
	p.SuspectAfter = 10
	s, now := steady()
	if why, yes := s.Suspect(now.Add(9*time.Second), p); yes {
		t.Errorf("suspect after 9 s: %s", why)
	}
	if _, yes := s.Suspect(now.Add(9400*time.Millisecond), p); !yes {
		t.Error("not suspect after nine missed beats")
	}
}
