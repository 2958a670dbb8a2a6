//go:build slow

package load

import (
	"os"
	"testing"
	"time"

	"hawser/tests/harness"
)

// TestIdle verifies that three idle nodes with embedded NATS use very little CPU. The
// logged percentages refer to one core and increase with other load on the machine.
func TestIdle(t *testing.T) {
	if os.Getenv("HAWSER_SCALE") == "" {
		t.Skip("a measurement of 90 s: set HAWSER_SCALE=1")
	}
	const settle, span = 30 * time.Second, time.Minute
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Errors: harness.EvictionErrors})
	<-time.After(settle)
	began, before := time.Now(), make([]time.Duration, len(c.Nodes))
	for i, n := range c.Nodes {
		before[i] = n.Process.CPU()
	}
	<-time.After(span)
	for i, n := range c.Nodes {
		share := float64(n.Process.CPU()-before[i]) / float64(time.Since(began))
		t.Logf("%s: %.2f %% of a core; leads: %v", n.ID, 100*share, n.Process.Metric("hawser_cluster_leader") == 1)
		if share > 0.03 {
			t.Errorf("%s uses %.1f %% of a core, want 3 at most", n.ID, 100*share)
		}
	}
}
