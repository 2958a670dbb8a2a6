package runner

import (
	"testing"

	"hawser/edge/node/config"
	"hawser/sim/check"
	"hawser/sim/scenario"
)

// TestTimesOf verifies that the checkers and the nodes use the same default timeouts.
func TestTimesOf(t *testing.T) {
	if got, want := timesOf(config.Default()), check.DefaultTimes(); got != want {
		t.Errorf("nodes have %+v by default, and judges think of %+v", got, want)
	}
}

// TestVoting verifies that a run takes its voter count from the scenario and falls back to
// hawser.yml.
func TestVoting(t *testing.T) {
	for _, c := range []struct {
		nodes, scenario, config int
		set                     string
		want                    int // 0 means the scenario's own value
	}{
		{5, 0, 3, "", 0}, {2, 0, 3, "", 0}, {1, 0, 3, "", 0}, {3, 0, 5, "", 0}, {4, 0, 5, "", 0},
		{5, 0, 5, "", 5}, {5, 0, 1, "", 1}, {5, 3, 5, "", 3}, {5, 0, 3, "5", 5},
	} {
		cfg := config.Default()
		cfg.Cluster.Voters = c.config
		s := &scenario.Scenario{Nodes: c.nodes, Voters: c.scenario, Set: map[string]string{"cluster.voters": c.set}}
		if got := withConfiguredVoters(s, cfg).Voters; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
