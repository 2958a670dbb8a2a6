//go:build slow

package faults

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// wantActive verifies that a node that has just become ready is active in its own view of
// the placement ring.
func wantActive(t *testing.T, n *harness.Node) *clusterv1.Node {
	t.Helper()
	record := n.MustView().Node(n.ID)
	if record.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
		t.Fatalf("%s is ready, but its record is %v", n.ID, record)
	}
	return record
}

// TestSameNameAgain uses one node name with several data directories. It also restores a
// backup in which that name has a higher incarnation than the current data directory has.
func TestSameNameAgain(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  2,
		Voters: 1,
		Args:   []string{harness.NoRelays},
		Errors: harness.EvictionErrors,
	})
	n := c.Nodes[1]
	awaitIncarnation := func(want uint64) {
		t.Helper()
		testkit.Eventually(t, "the node is registered with a new incarnation", func() bool {
			return c.Incarnation(n) == want && n.Ready()
		})
	}
	harness.DialSDK(t, n.Process, client.Config{}) // writes the first journal entries

	oldCopy := t.TempDir()
	c.Crash(n)
	if err := os.CopyFS(oldCopy, os.DirFS(n.Dir)); err != nil {
		t.Fatal(err)
	}
	c.Start(n)
	awaitIncarnation(2)
	c.Crash(n)
	n.Dir = oldCopy
	c.Start(n)
	awaitIncarnation(3)
	c.Crash(n)
	n.Dir = t.TempDir()
	c.Start(n)
	awaitIncarnation(4)

	var backup bytes.Buffer
	if err := c.Admin().Snapshot(testkit.Context(t), &backup); err != nil {
		t.Fatal(err)
	}
	c.Crash(n)
	if _, err := c.Admin().RemoveNode(testkit.Context(t), n.ID, true); err != nil {
		t.Fatal(err)
	}
	done, err := c.Admin().Restore(testkit.Context(t), bytes.NewReader(backup.Bytes()))
	if err != nil || !strings.Contains(done.Message, n.ID) || c.Nodes[0].MustView().Node(n.ID) != nil {
		t.Fatalf("restore: got %+v, %v, want the removed node to be skipped", done, err)
	}
	n.Dir = t.TempDir()
	c.Start(n)
	wantActive(t, n)
	testkit.Eventually(t, "a client makes the node skip the chapter of the removed node", func() bool {
		harness.DialSDK(t, n.Process, client.Config{})
		return c.Incarnation(n) > 1
	})
	c.Restart(n)
	before := wantActive(t, n)
	if _, err := c.Admin().Restore(testkit.Context(t), &backup); err != nil {
		t.Fatal(err)
	}
	after := c.Nodes[0].MustView().Node(n.ID)
	if after.GetIncarnation() != before.GetIncarnation() || after.GetState() != before.GetState() {
		t.Errorf("the restore changed the record from %v to %v", before, after)
	}
}

// TestRemoveLeaderOfTwo moves a cluster with embedded NATS to another machine.
func TestRemoveLeaderOfTwo(t *testing.T) {
	t.Parallel()
	c := &insiders{
		Cluster: harness.StartCluster(t, harness.ClusterSetup{
			Nodes:  2,
			Errors: crashErrors,
		}),
	}
	old, next := c.Nodes[0], c.Nodes[1]
	c.remove(old, api.RemoveNode{Force: true})
	old.Up, old.ExitChecked = false, true
	servers, err := c.Admin().RaftServers(testkit.Context(t))
	if err != nil ||
		!slices.ContainsFunc(servers.Servers, func(s api.RaftServer) bool { return s.ID == next.ID && s.Leader }) {
		t.Fatalf("got %+v, %v, want %s as the leader", servers, err, next.ID)
	}
	testkit.Eventually(t, "the removed node is not ready", func() bool { return !old.Ready() })
	testkit.Eventually(t, "the remaining node is ready", next.Ready)
	_, errs, code := harness.Run(t, nil, "node", "remove", next.ID, "--force", "--admin", "http://"+next.Process.Admin)
	if code == 0 || !strings.Contains(errs, "the only node") {
		t.Errorf("removing the only node: got exit code %d and %q", code, errs)
	}
}
