package home

import (
	"slices"
	"testing"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestAssignments verifies that a connection is returned exactly once for reassignment if
// its destination fails before the client arrives.
func TestAssignments(t *testing.T) {
	const one, two, three = 1, 2, 3
	view := func(version uint64, b clusterv1.NodeState) *ring.View {
		return ring.NewView(&clusterv1.State{Version: version, Nodes: []*clusterv1.Node{
			{Id: "a", State: clusterv1.NodeState_NODE_STATE_ACTIVE}, {Id: "b", State: b}}})
	}
	a := newAssignments[int]()
	if got := a.filterUnassigned([]int{one, two, three}); len(got) != 3 {
		t.Fatalf("%d are to be told, want all 3", len(got))
	}
	a.to[one], a.to[two], a.to[three] = "a", "b", ""
	if got := a.removeStranded(view(1, clusterv1.NodeState_NODE_STATE_ACTIVE)); got != nil {
		t.Errorf("%d are lost while all nodes are up", len(got))
	}
	down := view(2, clusterv1.NodeState_NODE_STATE_DOWN)
	if got := a.removeStranded(down); !slices.Equal(got, []int{two}) {
		t.Errorf("got %d that are lost, want the one that was told b", len(got))
	}
	if got := a.removeStranded(down); got != nil {
		t.Errorf("%d are lost again with nothing new", len(got))
	}
	if got := a.filterUnassigned([]int{one, two, three}); !slices.Equal(got, []int{two, three}) {
		t.Errorf("%d are to be told, want the lost one and the one without a session", len(got))
	}
	if a.filterUnassigned(nil); len(a.to) != 0 {
		t.Errorf("%d that have gone are remembered", len(a.to))
	}
}
