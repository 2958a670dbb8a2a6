package operate

import (
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

// TestDrainWaitRelayed verifies that --wait eventually exits if only relayed clients
// remain, but not while the node has sessions.
func TestDrainWaitRelayed(t *testing.T) {
	var d drainWatcher
	left := api.DrainProgress{Node: "n3", State: "draining", Known: true, Done: 7, Pending: 2, Relayed: 2}
	moving := left
	moving.Relayed = 1
	look := func(p api.DrainProgress, times int) (line string) {
		t.Helper()
		for range times {
			var last bool
			var err error
			if line, last, err = d.recordProgress(&p); last || err != nil {
				t.Fatalf("ended with %q, %v", line, err)
			}
		}
		return line
	}
	look(left, relayedPolls-1)
	look(moving, 2*relayedPolls)
	look(left, relayedPolls-1)
	line, last, err := d.recordProgress(&left)
	if !last || err != nil || !strings.Contains(line, "(7 moved), but it still relays 2 clients") {
		t.Errorf("got %q, %v, %v", line, last, err)
	}
}
