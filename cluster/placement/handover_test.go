//go:build slow

package placement

import (
	"errors"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestHandOver verifies that the only voter can hand over leadership to a non-voter, even
// though autopilot's target is one voter. A stopped node must never be promoted.
func TestHandOver(t *testing.T) {
	c := newTestCluster(t, func(cfg *Config, _ *Deps) {
		cfg.Autopilot.Off, cfg.Autopilot.Interval, cfg.Autopilot.MaxSilence = false, time.Millisecond, 5*time.Second
	})
	first := c.bootstrap("n1")
	c.register("n1")
	if _, err := first.HandOver(testContext(t), false); !errors.Is(err, ErrNoSuccessor) {
		t.Fatalf("alone: got %v, want ErrNoSuccessor", err)
	}
	second := c.start("n2")
	c.register("n2")
	if next, err := first.HandOver(testContext(t), true); next != "n2" || err != nil || !first.IsLeader() {
		t.Fatalf("dry run: got %q, %v, want n2 and no change of the leader", next, err)
	}
	if next, err := first.HandOver(testContext(t), false); next != "n2" || err != nil {
		t.Fatalf("got %q, %v, want n2", next, err)
	}
	if got := c.leader(); got != second {
		t.Fatalf("%s leads, want n2", got.cfg.NodeID)
	}
	if err := second.Demote(testContext(t), "n1", 0); err != nil {
		t.Fatal(err)
	}
	c.stop(first)
	if _, err := second.HandOver(testContext(t), false); !errors.Is(err, ErrNoSuccessor) {
		t.Errorf("with a stopped standby: got %v, want ErrNoSuccessor", err)
	}
}

// TestHandOverAfterRestart verifies that a voter that has just returned is not chosen while its log is
// incomplete. It gets Raft heartbeats at once, but raft waits for up to 10 seconds before it sends entries again.
func TestHandOverAfterRestart(t *testing.T) {
	c := newTestCluster(t, func(cfg *Config, _ *Deps) { cfg.Autopilot.MaxSilence = 5 * time.Second })
	c.bootstrap("n1", "n2", "n3")
	c.register("n1", "n2", "n3")
	restarted, err := c.leader().HandOver(testContext(t), true)
	if err != nil {
		t.Fatal(err)
	}
	c.stop(c.node(restarted))
	c.do(setWeight("n1", 50))
	testkit.Stays(t, 3*time.Second, "the voter is stopped", func() bool { return c.node(restarted) == nil })
	g := c.start(restarted)
	testkit.Eventually(t, "the voter gets heartbeats", func() bool { return !g.raft.LastContact().IsZero() })

	leader := c.leader()
	committed := leader.raft.CommitIndex()
	next, err := leader.HandOver(testContext(t), true)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.node(next).raft.LastIndex(); got < committed {
		t.Errorf("chose %s, whose log ends at %d of %d", next, got, committed)
	}
}

// TestHandOverNoticesReelection verifies that a node stops waiting for a successor if the
// leadership has already come back to it.
func TestHandOverNoticesReelection(t *testing.T) {
	c := newTestCluster(t, nil)
	first := c.bootstrap("n1", "n2", "n3")
	term := first.raft.CurrentTerm()
	testkit.Eventually(t, "the node sees itself as the leader of a later term", func() bool {
		if first.raft.CurrentTerm() == term {
			_ = first.TransferLeadership(testContext(t), "") // repeated if it fails
			return false
		}
		_ = c.leader().TransferLeadership(testContext(t), first.cfg.NodeID) // repeated if it fails
		leader, err := first.awaitLeaderAfter(testContext(t), term)
		if err != nil {
			t.Fatal(err)
		}
		return leader == first.cfg.NodeID
	})
}

// TestToleranceAfterRemoval verifies that the reported failure tolerance drops as soon as a
// voter is removed, without waiting for autopilot's next report.
func TestToleranceAfterRemoval(t *testing.T) {
	c := newTestCluster(t, func(cfg *Config, _ *Deps) { cfg.Autopilot.MaxSilence = 5 * time.Second })
	leader := c.bootstrap("n1", "n2", "n3")
	testkit.Eventually(t, "one voter may fail", func() bool {
		leader = c.leader()
		return leader.Autopilot().Tolerance == 1
	})
	if !leader.autopilot.acquire(testContext(t)) { // prevents further reports
		t.Fatal("autopilot does not pause")
	}
	defer leader.autopilot.release()
	follower := "n1"
	if leader.cfg.NodeID == follower {
		follower = "n2"
	}
	if err := leader.Remove(testContext(t), follower, 0); err != nil {
		t.Fatal(err)
	}
	if got := leader.Autopilot().Tolerance; got != 0 {
		t.Errorf("with two voters: got tolerance %d, want 0", got)
	}
}
