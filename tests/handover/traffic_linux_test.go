//go:build slow

package handover

import (
	"testing"

	"hawser/tests/harness"
)

// TestUpgradesUnderTraffic upgrades a node repeatedly while its TLS clients receive publications
// and send commands.
func TestUpgradesUnderTraffic(t *testing.T) {
	n := startNode(t, true, harness.Setup{Config: baseConfig})
	upgrades := harness.UpgradeUnderTraffic(t, harness.UpgradeTarget{
		Edge: n.Edge,
		TLS:  n.tls,
		NATS: n.NATS,
		Upgrade: func(clients int) int64 {
			pause := n.upgrade(clients, 0).PauseMs
			t.Logf("pause %d ms: %v", pause, n.Log.Find("upgraded in place")["steps"])
			return pause
		},
	})
	if done := n.Metric(`hawser_node_upgrades_total{outcome="done"}`); int(done) != upgrades {
		t.Errorf("the metric counts %v upgrades, want %d", done, upgrades)
	}
}
