package health

import (
	"slices"
	"testing"
	"time"
)

// newCoreFleet returns nine nodes, of which n0 to n2 are core nodes. It then silences n0 and its client nodes.
func newCoreFleet(t *testing.T) *fleet {
	f := newFleet(t, 9)
	for _, n := range f.s.Record[3:] {
		n.NatsClient = true
	}
	f.run(time.Minute)
	for _, id := range []string{"n0", "n3", "n4", "n5"} {
		f.silent[id] = true
	}
	return f
}

// probeAndVote advances the time by d, while only the dead nodes fail their probes. It returns the evicted nodes.
func (f *fleet) probeAndVote(d time.Duration, dead ...string) (evicted []string) {
	for end := f.now.Add(d); f.now.Before(end); {
		effects := f.run(200 * time.Millisecond)
		for _, p := range find[ProbeRequest](effects) {
			f.d.RecordProbe(f.now, Probe{By: "n1", Node: p.Node, Incarnation: p.Incarnation, Reachable: !slices.Contains(dead, p.Node), Requested: true})
		}
		for _, c := range find[Confirm](effects) {
			outcome := Alive
			if slices.Contains(dead, c.Node) {
				outcome = Inconclusive
			}
			if outcome != Alive && f.d.MayEvict(f.now, c.Node, c.Incarnation) {
				outcome, evicted = Dead, append(evicted, c.Node)
				f.evict(c.Node)
			}
			f.d.RecordOutcome(f.now, c.Node, c.Incarnation, outcome)
		}
	}
	return evicted
}

// TestFailedCoreNodeDoesNotFreezeTheRing verifies that the client nodes of a failed core node do not count as
// further failures. A frozen ring would keep that node until an operator intervened.
func TestFailedCoreNodeDoesNotFreezeTheRing(t *testing.T) {
	f := newCoreFleet(t)
	evicted := f.probeAndVote(6*time.Second, "n0")
	f.silent = map[string]bool{"n0": true}
	if evicted = append(evicted, f.probeAndVote(3*time.Second, "n0")...); !slices.Equal(evicted, []string{"n0"}) || f.s.Frozen != "" {
		t.Errorf("got the evictions %v and frozen %q, want only n0 to be evicted", evicted, f.s.Frozen)
	}
}

func TestUnreachableClientsFreezeTheRing(t *testing.T) {
	f := newCoreFleet(t)
	if evicted := f.probeAndVote(10*time.Second, "n0", "n3", "n4", "n5"); len(evicted) > 0 || f.s.Frozen == "" {
		t.Errorf("got the evictions %v and frozen %q, want a frozen ring without evictions", evicted, f.s.Frozen)
	}
}
