package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// walk steps a gate every 200 ms through the given time range and returns the last verdict.
func walk(g *Gate, from, to time.Duration, v VoterStatus) Verdict {
	var last Verdict
	for d := from; d <= to; d += 200 * time.Millisecond {
		last = g.Step(after(d), v)
	}
	return last
}

func TestGateSettles(t *testing.T) {
	g := NewGate(begin)
	leading := VoterStatus{Connected: true, Leading: true, LeadingSince: begin, Nodes: 5}
	if v := walk(&g, 0, 4800*time.Millisecond, leading); v.Evict || !strings.Contains(v.Why, "without interruption") {
		t.Errorf("got %+v within 5 s of the start, want it shut", v)
	}
	if v := walk(&g, 5*time.Second, 5*time.Second, leading); !v.Evict {
		t.Errorf("got %+v after 5 s, want it open", v)
	}
}

func TestGateShutsWithoutNATS(t *testing.T) {
	g := NewGate(begin)
	v := VoterStatus{Connected: true, Leading: true, LeadingSince: begin}
	walk(&g, 0, 10*time.Second, v)
	v.Connected = false
	if got := walk(&g, 10*time.Second, 11*time.Second, v); got.Evict || !got.Disturbed || !strings.Contains(got.Why, "NATS") {
		t.Errorf("got %+v without NATS, want it shut and disturbed", got)
	}
	v.Connected = true
	if got := walk(&g, 11200*time.Millisecond, 15800*time.Millisecond, v); got.Evict || got.Disturbed {
		t.Errorf("got %+v within 5 s of NATS being back, want it shut", got)
	}
	if got := walk(&g, 16*time.Second, 17*time.Second, v); !got.Evict {
		t.Errorf("got %+v, want it open", got)
	}
}

// TestGateShutsAfterPause verifies that a voter cannot evict nodes immediately after it
// resumes from a pause.
func TestGateShutsAfterPause(t *testing.T) {
	g := NewGate(begin)
	v := VoterStatus{Connected: true, Leading: true, LeadingSince: begin}
	walk(&g, 0, 10*time.Second, v)
	if got := g.Step(after(20*time.Second), v); got.Evict || !got.Disturbed {
		t.Errorf("got %+v after a pause of 10 s, want it shut and disturbed", got)
	}
}

// TestGateAfterElection verifies that a new leader waits only half a second before evicting
// nodes if it was already monitoring them.
func TestGateAfterElection(t *testing.T) {
	g := NewGate(begin)
	v := VoterStatus{Connected: true}
	walk(&g, 0, 10*time.Second, v)
	v.Leading, v.LeadingSince = true, after(10*time.Second)
	if got := walk(&g, 10*time.Second, 10400*time.Millisecond, v); got.Evict {
		t.Errorf("got %+v right after the election, want it shut", got)
	}
	if got := walk(&g, 10600*time.Millisecond, 10600*time.Millisecond, v); !got.Evict {
		t.Errorf("got %+v 0.6 s after the election, want it open", got)
	}
}

func TestGateTooMany(t *testing.T) {
	for _, test := range []struct {
		nodes, suspects, evicted int
		want                     bool
	}{
		{3, 1, 0, false}, {3, 2, 0, false}, {3, 3, 0, true},
		{5, 2, 0, false}, {5, 3, 0, true}, {9, 3, 0, true}, {10, 3, 0, false}, {10, 4, 0, true},
		{8, 2, 1, true}, {100, 33, 0, false}, {100, 34, 0, true},
	} {
		g := NewGate(begin)
		gone := map[string]bool{}
		for i := range test.suspects + test.evicted {
			node := fmt.Sprint("n", i)
			gone[node] = i >= test.suspects
			g.RecordEviction(after(time.Duration(i)*time.Millisecond), node)
			g.RecordEviction(after(time.Duration(i)*time.Millisecond), node) // each node counts only once
		}
		why, got := g.TooMany(DefaultFreezeShare, nil, test.nodes, func(node string) bool { return !gone[node] })
		if got != test.want {
			t.Errorf("%+v: got %v %q", test, got, why)
		}
		g.Step(after(FreezeWindow+time.Second), VoterStatus{Connected: true})
		if why, got := g.TooMany(DefaultFreezeShare, nil, test.nodes, func(string) bool { return true }); got {
			t.Errorf("%+v: got %q after the window", test, why)
		}
	}
}
