//go:build slow

package handover

import (
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestPositionSurvivesReleases saves a position on the previous release.
// An upgrade, a rollback, another upgrade and kill -9 must each keep the epoch. The third of three nodes is never upgraded.
func TestPositionSurvivesReleases(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	present := harness.HawserBinary(t)
	for name, shape := range map[string]struct {
		nodes int
		kind  harness.NATSKind
	}{
		"standalone":  {1, harness.ManualNATS},
		"one node":    {1, harness.DefaultNATS},
		"three nodes": {3, harness.DefaultNATS},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, programs := startRelease(t, old, shape.nodes, shape.kind)
			room := harness.StartTranscript(t, c.Nodes[0].Process, "room.1")
			check := func(step string) {
				t.Helper()
				t.Log(step)
				for _, n := range c.Nodes {
					room.WantRecovery(n.Process)
					room.Publish(n.Process, strconv.Quote(step+" on "+n.ID))
				}
			}
			changeRelease := func(binary string) {
				t.Helper()
				for _, n := range c.Nodes[:min(shape.nodes, 2)] {
					programs[n.ID].install(binary)
					admin := "--admin=http://" + n.Process.Admin
					testkit.Eventually(t, "the cluster is healthy enough for an upgrade", func() bool {
						_, _, code := harness.Run(t, nil, "cluster", "restart", "--upgrade", "--dry-run", n.ID, admin)
						return code == 0
					})
					harness.MustRun(t, "node", "upgrade", n.ID, admin) // "cluster restart" would wait 35 s after each node
				}
			}
			check("before the upgrade")
			changeRelease(present)
			check("after the upgrade")
			changeRelease(old)
			check("after the rollback")
			changeRelease(present)
			check("after the second upgrade")
			if got := c.Nodes[0].Log.Count("upgraded in place"); got != 3 {
				t.Errorf("got %d upgrades in place, want 3", got)
			}
			c.Crash(c.Nodes...)
			c.Start(c.Nodes...)
			testkit.Eventually(t, "the first node is ready", c.Nodes[0].Ready)
			check("after kill -9")
			room.WantRecovery(c.Nodes[0].Process)
		})
	}
}

// startRelease starts nodes with embedded NATS. Their programs are links, which a restart keeps.
func startRelease(t *testing.T, binary string, nodes int, kind harness.NATSKind) (*harness.Cluster, map[string]*node) {
	programs := map[string]*node{}
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  nodes,
		Errors: slices.Concat(harness.EvictionErrors, []string{"nats server", "nats error"}),
		Args:   []string{"--edge.ebpf=off", harness.NoRelays},
		NATS:   kind,
		Binary: func(n *harness.Node) string {
			if programs[n.ID] == nil {
				programs[n.ID] = &node{t: t, program: filepath.Join(t.TempDir(), "hawser")}
				programs[n.ID].install(binary)
			}
			return programs[n.ID].program
		},
	})
	testkit.Within(t, harness.DrainTime, "the streams are replicated", func() bool {
		status, err := c.Admin().Cluster(t.Context())
		return err == nil && status.NATS != nil && len(status.NATS.Streams) > 0 &&
			!slices.ContainsFunc(status.NATS.Streams, func(s api.NATSStream) bool { return s.Missing > 0 || s.Replicas != nodes })
	})
	return c, programs
}
