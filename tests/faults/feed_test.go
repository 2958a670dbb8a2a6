//go:build slow

package faults

import (
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestFeed verifies that a nonvoter follows the voters' placement ring. It gets the ring
// from the first available source: NATS, the peer port or its own disk.
func TestFeed(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  2,
		Voters: 1,
		NATS:   harness.ExternalNATS, // the test stops NATS without stopping a node
		Errors: harness.EvictionErrors,
		Own: func(n *harness.Node) []string {
			if n.ID == "n1" {
				return nil
			}
			return []string{"--cluster.voter=false"}
		},
	})
	voter, other := c.Nodes[0], c.Nodes[1]
	weigh := func(weight uint32) {
		t.Helper()
		if _, err := voter.AdminClient().SetWeight(testkit.Context(t), "n1", weight); err != nil {
			t.Fatal(err)
		}
	}
	follows := func(what string, weight uint32) {
		t.Helper()
		testkit.Eventually(t, what, func() bool {
			v := other.View(t.Context())
			return v != nil && v.Node("n1").GetWeight() == weight
		})
	}
	weigh(70)
	follows("the ring comes by NATS", 70)

	c.External.Kill()
	weigh(60)
	follows("the ring comes from the voter's peer port", 60)

	c.Crash(voter)
	other.Stop() // a kill could happen before the latest ring is saved
	c.Launch(other, other.Edge, other.Process.Admin, other.Peer)
	other.AwaitServing()
	follows("the ring comes from the disk", 60)
}
