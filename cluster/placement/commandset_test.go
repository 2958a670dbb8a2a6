package placement

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestLeaderRaisesCommandSet covers a new cluster, and the state of one that has skipped a release.
func TestLeaderRaisesCommandSet(t *testing.T) {
	c := newTestCluster(t, nil)
	g := c.bootstrap("n1")
	wantSet := func(when string, want uint32) {
		t.Helper()
		if got := g.View().State.GetCommandSet(); got != want {
			t.Fatalf("%s: got command set %d, want %d", when, got, want)
		}
	}
	wantSet("in a new cluster", ring.OldestCommandSet)

	c.register("n1")
	stored := proto.CloneOf(g.View().State)
	stored.CommandSet, stored.Nodes[0].CommandSet = ring.TicketSet, ring.TenantSet
	snapshot, err := snapshotBytes(stored)
	if err == nil {
		err = g.Restore(testContext(t), bytes.NewReader(snapshot))
	}
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the state is restored", func() bool {
		return g.View().State.GetCommandSet() == ring.TicketSet
	})
	c.do(setWeight("n1", 50))
	wantSet("while the record of an older release is active", ring.TicketSet)
	newer := setWeight("n1", 60)
	newer.CommandSet = ring.OldestCommandSet
	if result, err := g.Propose(testContext(t), newer); result.GetCode() != clusterv1.Code_CODE_UNSUPPORTED {
		t.Errorf("a command of the newer set: got %v and %v, want CODE_UNSUPPORTED", result, err)
	}

	c.registerAs("n1", 2, "")
	wantSet("after the node has registered again", ring.OldestCommandSet)
}
