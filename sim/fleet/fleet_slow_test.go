//go:build slow

package fleet

import (
	"bytes"
	"testing"
)

// TestSameSeed verifies that the same seed produces identical output and that a different
// seed does not.
func TestSameSeed(t *testing.T) {
	print := func(seed uint64) string {
		c := small()
		c.Seed = seed
		var b bytes.Buffer
		if err := run(t, c).WriteJSON(&b); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	first := print(7)
	if print(7) != first {
		t.Error("seed 7: the second run differs from the first")
	}
	if print(8) == first {
		t.Error("seeds 7 and 8 made the same run")
	}
}

// TestConservation verifies that the totals in the report are consistent. Run already
// checks the counts after each step.
func TestConservation(t *testing.T) {
	for seed := range uint64(3) {
		c := small()
		c.Seed, c.Operations.Upgrade = seed, seed != 1
		r := run(t, c)
		if r.Opened-r.Closed != r.Online {
			t.Errorf("seed %d: opened %d, closed %d, online %d", seed, r.Opened, r.Closed, r.Online)
		}
		causes, groups, nodes, windows := int64(0), int64(0), int64(0), int64(0)
		for _, row := range r.Causes {
			causes += row.Closes
		}
		for _, row := range r.Groups {
			groups += row.Closes
		}
		for _, n := range r.Nodes {
			nodes += int64(n.Online)
		}
		for _, w := range r.Windows {
			for _, n := range w.Closed {
				windows += int64(n)
			}
		}
		if causes != r.Closed || groups != r.Closed || windows != r.Closed || nodes != r.Online {
			t.Errorf("seed %d: closed %d: by cause %d, by group %d, by window %d; online %d: by node %d",
				seed, r.Closed, causes, groups, windows, r.Online, nodes)
		}
		if r.Closed-row(r.Causes, "app_closed").Closes == 0 || r.Moved == 0 || r.Evictions == 0 {
			t.Errorf("seed %d: nothing happened: %d moved, %d evicted", seed, r.Moved, r.Evictions)
		}
	}
}
