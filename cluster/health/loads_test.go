package health

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestLoads verifies that the load report omits nodes that have not sent a heartbeat yet
// and flags outdated counts.
func TestLoads(t *testing.T) {
	p := Policy{Heartbeat: time.Second}
	got := p.Loads([]Status{
		{Node: "n1", Silence: time.Second, Heartbeat: &clusterv1.Heartbeat{Sessions: 7}},
		{Node: "n2", Silence: 1600 * time.Millisecond, Heartbeat: &clusterv1.Heartbeat{Sessions: 8}},
		{Node: "n3"},
	})
	want := []*clusterv1.NodeLoad{{Node: "n1", Sessions: 7}, {Node: "n2", Sessions: 8, Late: true}}
	if !proto.Equal(&clusterv1.Loads{Nodes: got}, &clusterv1.Loads{Nodes: want}) {
		t.Errorf("got %v, want %v", got, want)
	}
}
