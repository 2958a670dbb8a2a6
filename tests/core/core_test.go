//go:build slow

package core

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestPlannedWorkOnCoreNodes verifies that the clients of the other nodes notice nothing when the core
// nodes restart, even on channels without history.
func TestPlannedWorkOnCoreNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	n4, n5 := c.Node("n4"), c.Node("n5")
	if _, err := os.Stat(filepath.Join(n4.Dir, "nats-cluster", "jetstream")); !os.IsNotExist(err) {
		t.Errorf("a client has a NATS store: %v", err)
	}
	stored := startStoredTraffic(c, n4)
	there, back := converse(t, n4, n5), converse(t, n5, n4)
	for _, n := range c.Nodes[:3] {
		c.Restart(n)
		awaitCores(c, "n1", "n2", "n3")
	}
	there.checkLossless()
	back.checkLossless()
	for _, n := range []*harness.Node{n4, n5} {
		moves, failovers := n.Metric("hawser_fabric_core_moves_total"), n.Metric("hawser_fabric_core_failovers_total")
		if moves == 0 || failovers > 0 {
			t.Errorf("%s moved %v times and failed over %v times, want only moves", n.ID, moves, failovers)
		}
	}
	c.Restart(n4)
	stored.check()
	stored.crowd.CheckSessions()
}

// TestLostCoreNode lets one core node hang, and another one crash for good. A client is the leader that
// replaces it.
func TestLostCoreNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harness.EvictionErrors...)
	n4, n5 := c.Node("n4"), c.Node("n5")
	stored, talk := startStoredTraffic(c, n5), converse(t, n4, n5)

	hung := busiestCore(c)
	began := time.Now()
	hung.Signal(syscall.SIGSTOP)
	testkit.Eventually(t, "a client fails over", func() bool {
		return n4.Metric("hawser_fabric_core_failovers_total")+n5.Metric("hawser_fabric_core_failovers_total") > 0
	})
	talk.awaitNews()
	t.Logf("delivery resumed %v after a core node had stopped responding", harness.Since(began))
	hung.Signal(syscall.SIGCONT)
	c.AwaitRing()
	awaitCores(c, "n1", "n2", "n3")

	lost := busiestCore(c)
	began = time.Now()
	c.Crash(lost)
	talk.awaitNews()
	t.Logf("delivery resumed %v after a core node had crashed", harness.Since(began))
	c.AwaitDown(lost)
	leadFrom(c, n5)
	testkit.Eventually(t, lost.ID+" is removed", func() bool {
		_, err := c.Admin().RemoveNode(t.Context(), lost.ID, false)
		return err == nil
	})
	cores := append(harness.IDs(harness.Without(c.Nodes[:3], lost)), "")
	testkit.Eventually(t, "a client is promoted", func() bool {
		for _, n := range []*harness.Node{n4, n5} {
			if !n.MustView().Node(n.ID).GetNatsClient() {
				cores[2] = n.ID
			}
		}
		return cores[2] != ""
	})
	awaitCores(c, cores...)

	c.Crash(c.Node(cores[0])) // the cluster must survive the next failure as it did the first
	talk.awaitNews()
	stored.check()
}

// TestChangingRoles makes a client a core node and a client again, while it serves clients and a backend.
func TestChangingRoles(t *testing.T) {
	t.Parallel()
	testkit.ExpectNodes(t, 4)
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Config: config})
	c.Add(1)
	n1, n4 := c.Node("n1"), c.Node("n4")
	stored := startStoredTraffic(c, n4)
	there, back := converse(t, n1, n4), converse(t, n4, n1)

	setCore(c, api.Core{Size: 3, Preferred: []string{"n1", "n2", "n4"}})
	awaitCores(c, "n1", "n2", "n4")
	awaitVoters(c, "n1", "n2", "n4")
	testkit.Eventually(t, "n3 uses a core node", func() bool {
		return clientsOf(n1)+clientsOf(c.Node("n2"))+clientsOf(n4) == 1
	})
	setCore(c, api.Core{Size: 3, Preferred: []string{"n1", "n2", "n3"}})
	awaitCores(c, "n1", "n2", "n3")
	testkit.Eventually(t, "n4 has deleted its store", func() bool {
		_, err := os.Stat(filepath.Join(n4.Dir, "nats-cluster"))
		return os.IsNotExist(err)
	})
	there.checkLossless()
	back.checkLossless()
	stored.check()
	stored.crowd.CheckUndisturbed()
}

// TestConvertingAFullMesh verifies that a cluster with nats.routes stays a full mesh until the operator
// converts it, and that the conversion loses nothing.
func TestConvertingAFullMesh(t *testing.T) {
	t.Parallel()
	var first *harness.Node
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 5, Config: config, Own: func(n *harness.Node) []string {
		if first == nil {
			first = n
			return nil
		}
		return []string{"--nats.routes=nats://" + first.Route}
	}})
	all := []string{"n1", "n2", "n3", "n4", "n5"}
	awaitCores(c, all...)
	n4, n5 := c.Node("n4"), c.Node("n5")
	for _, n := range []*harness.Node{n4, n5} { // like the upgrade that precedes a conversion
		c.Restart(n)
		awaitCores(c, all...)
	}
	stored := startStoredTraffic(c, n5)
	there, back := converse(t, n4, n5), converse(t, n5, n4)
	setCore(c, api.Core{Size: 3, Preferred: all[:3], Convert: new(true)})
	awaitCores(c, all[:3]...)
	awaitVoters(c, all[:3]...)
	there.checkLossless()
	back.checkLossless()
	stored.crowd.CheckUndisturbed()
	c.Restart(n4)
	awaitCores(c, all[:3]...)
	stored.check()
}
