package membership

import (
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestIsOver verifies that a request from an earlier incarnation is recognized as stale.
// For example, a drain request that was delayed by a partition must not affect the next
// incarnation.
func TestIsOver(t *testing.T) {
	record := &clusterv1.Node{Id: "n1", Incarnation: 3}
	for incarnation, want := range map[string]bool{"2": true, "3": false, "4": false, "": false, "x": false} {
		if got := isStaleIncarnation(record, incarnation); got != want {
			t.Errorf("start %q: got %v, want %v", incarnation, got, want)
		}
	}
	if isStaleIncarnation(nil, "1") {
		t.Error("a node that is not in the ring yet: got true")
	}
}
