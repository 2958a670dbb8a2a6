package journal

import (
	"testing"

	"hawser/cluster/fabric/natstest"
)

// TestTakenChapter covers a node whose incarnation counter restarts at 1. It verifies that
// the node recognizes the segment of an earlier process and records its connection in a new
// segment.
func TestTakenChapter(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, earlier := accountNode(t, url, "n1", nil)
	for _, incarnation := range []uint64{1, 2, 10} {
		earlier.Begin(incarnation)
		connect(t, earlier, "old")
	}
	_, other := accountNode(t, url, "n2", nil)
	other.Begin(20)
	connect(t, other, "other")

	fenced := make(chan uint64, 1)
	_, j := accountNode(t, url, "n1", func(c *Config) { c.OnFenced = func(incarnation uint64) { fenced <- incarnation } })
	j.Begin(1)
	j.RecordOpen(openRecord("new"), func(error) {})
	natstest.Take(t, "fence", fenced)
	if !j.IsTaken(1) || earlier.IsTaken(10) {
		t.Errorf("IsTaken: got %v for the new process and %v for the earlier one, want true and false", j.IsTaken(1), earlier.IsTaken(10))
	}
	if last, err := j.LastIncarnation(t.Context()); last != 10 || err != nil {
		t.Fatalf("last incarnation: got %d, %v, want 10", last, err)
	}
	j.Begin(11)
	natstest.Eventually(t, "the connection is written", func() bool { return j.Stats().Pending == 0 })
	wantAccount(t, j, Segment{"n1", 11}, "open", 1, 0, map[string]uint64{})
}
