package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"hawser/edge/transport/handover"
	"hawser/sim/testbed"
)

// TestHistoryThroughFaults checks the guarantees P1 and P4. Each node starts with one client of each
// kind, and the ledger checks the order and the completeness of everything that the clients receive.
func TestHistoryThroughFaults(t *testing.T) {
	s := startSite(t)
	tr := startTraffic(t, s.Nodes())
	tr.awaitDelivery(t)

	step := func(name string, run func(*testing.T)) {
		if !t.Run(name, run) {
			t.FailNow()
		}
	}
	step("upgrade a core node", func(t *testing.T) { checkUpgrade(t, s, tr, s.coreOfClient(t)) })
	step("upgrade the client node", func(t *testing.T) { checkUpgrade(t, s, tr, s.client) })
	step("kill the leader of the history", func(t *testing.T) { checkCrash(t, s, tr, s.awaitReplicas(t)) })
	step("kill the core node of the client node", func(t *testing.T) { checkCrash(t, s, tr, s.coreOfClient(t)) })

	// Pusher and raw clients have no positions, so they miss the publications of the time when they are offline.
	for c, got := range tr.tally() {
		if mayMiss := !c.Kind.Describe("").Recovers && got.disconnects > 0; got.Missed > 0 && !mayMiss {
			t.Errorf("%s has missed %d publications", c.Account, got.Missed)
		}
	}
}

// checkUpgrade checks that an in-place upgrade replaces a node's binary and disconnects no client, and that all
// clients receive the publications of the pause.
func checkUpgrade(t *testing.T, s *site, tr *traffic, n *testbed.Node) {
	if !handover.Supported {
		t.Skip("in-place upgrades require Linux")
	}
	s.awaitReplicas(t)
	before := tr.tally()
	tr.avoided.Store(n)
	report := s.upgrade(t, n, func() { tr.awaitPublications(t, missedPublications) })
	tr.avoided.Store(nil)
	tr.awaitDelivery(t)

	if report.Carried < len(kinds) || report.Moved > 0 || report.Closed > 0 {
		t.Errorf("got the report %+v, want %d carried connections and no others", report, len(kinds))
	}
	for c, got := range tr.tally() {
		if want := before[c]; got.disconnects != want.disconnects || got.Missed != want.Missed {
			t.Errorf("%s was disconnected or has missed publications: got %+v after %+v", c.Account, got, want)
		}
	}
	running, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", n.Process().Pid()))
	if err != nil || filepath.Base(running) != nextName {
		t.Errorf("the process of %s runs %q, %v; want %s", n.ID, running, err, nextName)
	}
}

// checkCrash checks that the other nodes serve all clients while a killed node is down, and that the node
// serves its clients again after a restart. Each time, those clients must recover publications.
func checkCrash(t *testing.T, s *site, tr *traffic, n *testbed.Node) {
	g := tr.groups[n]
	n.Kill()
	tr.awaitEach(t, g.clients, "of the killed node has lost its connection", isOffline)
	tr.reconnect(t, g, s.client)
	tr.awaitDelivery(t)

	must(t, s.Start(t.Context(), n))
	tr.reconnect(t, g, n)
	tr.awaitDelivery(t)
	s.awaitReplicas(t)
}
