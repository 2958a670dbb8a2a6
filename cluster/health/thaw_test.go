package health

import (
	"slices"
	"testing"
	"time"
)

// silence stops the heartbeats of the given nodes, and resumes those of all others.
func (f *fleet) silence(nodes ...string) {
	clear(f.silent)
	for _, id := range nodes {
		f.silent[id] = true
	}
}

func (f *fleet) wantEvicted(within time.Duration, want ...string) {
	f.t.Helper()
	if got := f.vote(within); !slices.Equal(got, want) {
		f.t.Errorf("%v evicted within %s, frozen %q, want %v", got, within, f.s.Frozen, want)
	}
}

// TestCrashAfterStall verifies that nodes that have recovered do not delay the eviction of a dead node.
func TestCrashAfterStall(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		f := newFleet(t, nodes)
		f.run(time.Minute)
		f.silence("n1", "n2")
		f.run(5 * time.Second)
		f.silence()
		f.run(10 * time.Second)
		f.silence("n0")
		f.wantEvicted(5*time.Second, "n0")
	}
}

// TestCrashAfterEvictions verifies that a freeze ends when the earlier evictions no longer count.
func TestCrashAfterEvictions(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		f := newFleet(t, nodes)
		f.run(time.Minute)
		f.evict("n1")
		f.evict("n2")
		f.run(5 * time.Second)
		f.comeBack("n1")
		f.comeBack("n2")
		f.run(10 * time.Second)
		f.silence("n0")
		f.wantEvicted(FreezeWindow - 15*time.Second)
		f.wantFrozen()
		f.wantEvicted(thawDelay+time.Second, "n0")
	}
}

// TestThawWithRemainingSuspects verifies that a freeze lasts exactly as long as too many nodes are suspect.
func TestThawWithRemainingSuspects(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silence("n1", "n2", "n3")
	f.wantEvicted(10 * time.Minute)
	f.wantFrozen()
	f.silence("n1", "n2")
	f.wantEvicted(thawDelay+2*time.Second, "n1", "n2")
}

// TestThawAcknowledgesNothing verifies that the nodes that were suspect during a freeze still count after the leader
// has ended it.
func TestThawAcknowledgesNothing(t *testing.T) {
	f := newFleet(t, 7)
	f.run(time.Minute)
	f.silence("n1", "n2", "n3")
	f.run(2 * time.Minute)
	f.silence("n1", "n2")
	if f.run(thawDelay + 2*time.Second); f.s.Frozen != "" {
		t.Fatalf("the ring is still frozen: %s", f.s.Frozen)
	}
	f.silence("n1", "n2", "n4", "n5")
	f.run(5 * time.Second)
	f.wantFrozen()
}

// TestFreezeDoesNotFlap covers three nodes that stall together every 12 seconds.
func TestFreezeDoesNotFlap(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	for range 10 {
		f.silence("n1", "n2", "n3")
		f.wantEvicted(6 * time.Second)
		f.silence()
		f.wantEvicted(6 * time.Second)
	}
	if changes := find[SetFrozen](f.effects); len(changes) > 8 {
		t.Errorf("got %d changes in two minutes, want at most one freeze and one thaw per %s", len(changes), FreezeWindow)
	}
}

// TestFreezeSurvivesPauseOfLeader verifies that a leader that has forgotten its suspects does not end the freeze.
func TestFreezeSurvivesPauseOfLeader(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silence("n1", "n2", "n3")
	f.run(time.Minute)
	f.now = f.now.Add(3 * time.Second)
	if changes := find[SetFrozen](f.run(time.Minute)); len(changes) > 0 {
		t.Errorf("got %v, want the ring to stay frozen", changes)
	}
}

// TestEvictionInFlightCounts covers nodes whose heartbeats resume before their evictions are committed.
func TestEvictionInFlightCounts(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silence("n1", "n2")
	f.run(5 * time.Second)
	if !f.d.MayEvict(f.now, "n1", 1) || !f.d.MayEvict(f.now, "n2", 1) {
		t.Fatal("two of five nodes may not be evicted")
	}
	f.silence("n3")
	f.run(4 * time.Second)
	if f.status("n3").Suspect == "" || f.d.MayEvict(f.now, "n3", 1) {
		t.Error("the third node is not suspect, or may be evicted too")
	}
}
