//go:build slow

package handover

import (
	"regexp"
	"syscall"
	"testing"
	"time"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// alarming matches the findings and warnings that a command can print.
var alarming = regexp.MustCompile(`(?i)RUNBOOK|warning|\bdown\b|lagging|not responding`)

// TestCalmUpgradeAndStop upgrades a default cluster under traffic, and then stops all of its nodes at
// once while clients are connected. Neither the command nor any node may report a problem.
//
// The test is not parallel, because its nodes would make those of other tests exceed the time limits of an upgrade.
func TestCalmUpgradeAndStop(t *testing.T) {
	s := &site{Cluster: harness.StartCluster(t, harness.ClusterSetup{Nodes: 4, Args: []string{"--edge.ebpf=off"}})}
	channels := harness.ChannelNames(3)
	crowd := s.Gather(20, channels)
	publisher := harness.StartPublisher(t, s.Nodes[0].NATS, channels, 100*time.Millisecond)
	crowd.AwaitNews(publisher)
	for _, n := range s.Nodes { // one command each, because the time limit applies to each command
		testkit.Within(t, harness.DrainTime, "doctor finds no problem", func() bool {
			_, _, code := harness.Run(t, nil, "doctor", "--admin=http://"+n.Process.Admin)
			return code == 0
		})
		if out := s.runCommand(func() {}, "cluster", "restart", "--upgrade", n.ID); alarming.MatchString(out) {
			t.Errorf("the upgrade of %s has printed a problem:\n%s", n.ID, out)
		}
	}
	crowd.AwaitNews(publisher)
	publisher.Stop()

	for _, n := range s.Nodes {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range s.Nodes {
		if code := n.Exit(); code != 0 {
			t.Errorf("%s: got exit code %d, want 0", n.ID, code)
		}
		n.WantCleanLog("a rolling upgrade and a stop of the whole cluster, on " + n.ID)
	}
}
