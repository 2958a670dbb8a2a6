package placement

import (
	"testing"

	"hawser/tests/testkit"
)

func TestProbeSeesFailureAtOnce(t *testing.T) {
	c := newTestCluster(t, nil)
	c.bootstrap("n1", "n2", "n3")
	all := []string{"n1", "n2", "n3"}
	var leader *Group
	testkit.Eventually(t, "all voters are healthy", func() bool {
		leader = c.leader()
		return len(leader.Probe(t.Context(), all)) == 0
	})
	lost := "n1"
	if lost == leader.cfg.NodeID {
		lost = "n2"
	}
	c.stop(c.node(lost))
	if got := leader.Probe(t.Context(), all); got[lost] != reasonSilent {
		t.Errorf("got %v, want %s to be silent", got, lost)
	}
}
