package live

import (
	"strconv"
	"testing"
	"time"
)

func TestVerdictsAreBounded(t *testing.T) {
	wakes := 0
	v := newVerdicts(50*time.Millisecond, func() { wakes++ })
	now := time.Unix(0, 0)
	for i := range maxVerdicts + 5 {
		v.record(strconv.Itoa(i), now, true, false)
	}
	v.record("0", now, false, true) // already in the table
	if n := v.dropped.Load(); n != 5 {
		t.Errorf("got %d dropped, want 5", n)
	}
	if wakes != 1 {
		t.Errorf("got %d wakes, want 1", wakes)
	}
}

func TestVerdictAnsweredHereIsNotGone(t *testing.T) {
	v := newVerdicts(50*time.Millisecond, func() {})
	now := time.Unix(0, 0)
	v.record("arbiter then holder", now, true, false)
	v.record("arbiter then holder", now, false, true)
	v.record("holder then arbiter", now, false, true)
	v.record("holder then arbiter", now, true, false)
	v.record("holder only", now, false, true)
	v.record("lost", now, true, false)
	var gone []string
	send := func(reply string) { gone = append(gone, reply) }
	if next, more := v.expire(now, false, send); !more || next != now.Add(v.delay) {
		t.Errorf("got %v %v, want the delay", next, more)
	}
	if _, more := v.expire(now.Add(v.delay), false, send); more {
		t.Error("verdicts are left")
	}
	if len(gone) != 1 || gone[0] != "lost" {
		t.Errorf("got %q, want only lost", gone)
	}
}

func TestVerdictWaitsForAPausedNode(t *testing.T) {
	v, now, gone := newVerdicts(time.Millisecond, func() {}), time.Unix(0, 0), 0
	v.record("request", now, true, false)
	count := func(string) { gone++ }
	v.expire(now.Add(time.Minute), true, count)
	if gone != 0 {
		t.Errorf("got %d responses during the pause, want none", gone)
	}
	v.expire(now.Add(time.Minute+verdictPoll), false, count)
	if gone != 1 {
		t.Errorf("got %d responses after the pause, want 1", gone)
	}
}

func TestVerdictNeedsEveryDecline(t *testing.T) {
	for _, tt := range []struct {
		name     string
		declines []string
		isGone   bool
	}{
		{"all", []string{"b", "self", "a"}, true},
		{"one is silent", []string{"self", "a"}, false},
		{"the arbiter has yet to try", []string{"a", "b", "new"}, false},
		{"one has declined twice", []string{"self", "a", "a"}, false},
	} {
		v, isGone := newVerdicts(time.Minute, func() {}), false
		for _, process := range tt.declines {
			isGone = v.decline("request", process, time.Unix(0, 0), "self", []string{"a", "b"}) != nil
		}
		if isOpen := v.size() == 1; isGone != tt.isGone || isOpen == isGone {
			t.Errorf("%s: got gone %v and open %v, want gone %v", tt.name, isGone, isOpen, tt.isGone)
		}
	}
}
