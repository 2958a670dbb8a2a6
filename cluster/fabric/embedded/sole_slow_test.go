//go:build slow

package embedded

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

// startHeld returns a new server that waits for Admit before it joins a cluster.
func startHeld(t *testing.T, id string) *Server {
	t.Helper()
	cfg := soleOptions(t.TempDir())
	cfg.NodeID, cfg.Alone, cfg.Held = id, false, true
	e, err := Start(t.Context(), cfg, quietLog)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return e
}

// TestJoinersDoNotElect verifies that two new servers that reach each other before they reach
// the cluster do not form a cluster of their own.
func TestJoinersDoNotElect(t *testing.T) {
	first, js := startWithClient(t, soleOptions(t.TempDir()))
	created := fillStream(t, js, "S", jetstream.FileStorage)
	route := "nats://" + first.cfg.Cluster.Listen
	for _, id := range []string{"n2", "n3"} {
		e := startHeld(t, id)
		if err := e.Admit(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "nats.cluster_listen") {
			t.Errorf("without a route: got %v, want advice about nats.cluster_listen", err)
		}
		if err := e.Follow("n1"); err != nil {
			t.Fatal(err)
		}
		if err := e.Admit(t.Context(), []string{route}); err != nil {
			t.Fatal(err)
		}
		peers := strings.Join(raftGroups(e.server)[metaGroup].PeerNames(), " ")
		if !strings.Contains(peers, PeerID("n1")) || e.IsSole() {
			t.Errorf("%s starts with the members %q, want n1 among them", id, peers)
		}
	}
	testkit.Eventually(t, "both servers have joined", func() bool { return first.Group(nil).Count() == 3 })
	wantStream(t, js, "S", created)
}

// TestCrashedJoinerIsDown verifies that a server counts as down if it disappears before its node
// has sent a peer heartbeat, and without NATS's shutdown event. Otherwise it could not be removed for minutes.
func TestCrashedJoinerIsDown(t *testing.T) {
	first, _ := startWithClient(t, soleOptions(t.TempDir()))
	second := startHeld(t, "n2")
	t.Run("joins", func(t *testing.T) {
		link := natstest.StartTap(t) // breaks at the end of the subtest
		link.Forward(first.cfg.Cluster.Listen)
		if err := errors.Join(second.Follow("n1"), second.Admit(t.Context(), []string{"nats://" + link.Addr()})); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "both servers are up", func() bool {
			group := first.Group(nil)
			return group.Count() == 2 && group.Up() == 2
		})
	})
	second.Close()
	testkit.Eventually(t, "only the first server is up", func() bool { return first.Group(nil).Up() == 1 })
}
