package ring

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestFollow verifies that NextChecked accepts the states that Apply produces and rejects
// invalid states. It must build a new ring only if the ring has changed.
func TestFollow(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	v, err := NewView(nil).NextChecked(Public(w.state))
	if err != nil || v.Ring.Hash() != w.state.GetRingHash() {
		t.Fatalf("got %v, %v", v, err)
	}
	w.do(&clusterv1.Freeze{On: true})
	frozen, err := v.NextChecked(Public(w.state))
	if err != nil || frozen.Ring != v.Ring || !frozen.State.GetFrozen() {
		t.Errorf("got %v, %v, want the new state with the ring that was there", frozen, err)
	}
	for want, damage := range map[string]func(s *clusterv1.State){
		"ring_hash":      func(s *clusterv1.State) { s.Nodes[0].Weight = 99 },
		"command set":    func(s *clusterv1.State) { s.CommandSet = CommandSet + 1 },
		"cluster_id":     func(s *clusterv1.State) { s.ClusterId = "a b" },
		"too many nodes": func(s *clusterv1.State) { s.Nodes = make([]*clusterv1.Node, MaxNodes+1) },
		"node \"\"":      func(s *clusterv1.State) { s.Nodes[0] = nil },
		"pin key":        func(s *clusterv1.State) { s.Pins = []*clusterv1.Pin{{Key: "x"}} },
		"not sorted":     func(s *clusterv1.State) { s.Pins = []*clusterv1.Pin{{Key: "b/x"}, {Key: "a/x"}} },
		"max_points":     func(s *clusterv1.State) { s.Config.MaxPoints = 5_000_000 },
	} {
		bad := proto.CloneOf(w.state)
		damage(bad)
		if got, err := v.NextChecked(bad); got != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, %v, want an error with %q", got, err, want)
		}
	}
}
