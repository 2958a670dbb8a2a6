package driver

import (
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/scenario"
)

// TestBaseConfig verifies that the voter count and the leader timeout come from the user's
// configuration.
func TestBaseConfig(t *testing.T) {
	cfg := config.Default()
	cfg.Cluster.LeaderTimeout, cfg.Cluster.Voters = 2*time.Second, 5
	for voters, want := range map[int]int{0: 5, 3: 3} {
		got, err := BaseConfig(&scenario.Scenario{Nodes: 5, Voters: voters}, cfg, 1, func(*config.Config) {})
		if err != nil {
			t.Fatal(err)
		}
		if got.Cluster.LeaderTimeout != 2*time.Second || got.Cluster.Voters != want {
			t.Errorf("a scenario with voters=%d: got leader_timeout %v and %d voters, want 2s and %d", voters, got.Cluster.LeaderTimeout, got.Cluster.Voters, want)
		}
	}
}
