//go:build slow

package placement

import (
	"slices"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestAutopilot verifies that autopilot grows a cluster from one voter to three voters and
// a standby, and that it replaces a failed voter.
func TestAutopilot(t *testing.T) {
	c := newTestCluster(t, func(cfg *Config, _ *Deps) {
		cfg.Autopilot.Off = false
		cfg.Autopilot.StableFor, cfg.Autopilot.DeadAfter = 100*time.Millisecond, 500*time.Millisecond
		cfg.Autopilot.MaxSilence = 2 * time.Second
	})
	leader := c.bootstrap("n1")
	for _, node := range []string{"n2", "n3", "n4"} {
		c.start(node)
	}
	c.register("n1", "n2", "n3", "n4")
	voters := func() (ids []string) {
		for _, s := range c.leader().servers() {
			if s.Voter {
				ids = append(ids, s.ID)
			}
		}
		return ids
	}
	testkit.Eventually(t, "three voters and a standby", func() bool {
		return len(voters()) == 3 && len(c.leader().servers()) == 4
	})
	testkit.Eventually(t, "a healthy report", func() bool {
		report := c.leader().Autopilot()
		return report.Healthy && report.Tolerance == 1 && len(report.Members) == 4 && report.LastChange != ""
	})

	dead := voters()[0]
	if dead == leader.cfg.NodeID {
		dead = voters()[1]
	}
	c.stop(c.node(dead))
	testkit.Eventually(t, "the standby has been replaced", func() bool {
		now := voters()
		return len(now) == 3 && !slices.Contains(now, dead)
	})

	left := voters()[2]
	if left == c.leader().cfg.NodeID {
		left = voters()[1]
	}
	c.do(&clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: left, Incarnation: 1, State: clusterv1.NodeState_NODE_STATE_LEFT, Reason: "test"}}})
	c.stop(c.node(left))
	testkit.Eventually(t, "who left and stayed away is removed", func() bool {
		return !slices.ContainsFunc(c.leader().servers(), func(s Server) bool { return s.ID == left })
	})
}
