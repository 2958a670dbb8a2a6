//go:build slow

package lifecycle

import (
	"math"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestClusterRestartEndsBalanced verifies that each node is within 10% of its share of
// sessions after hawser cluster restart. It tests both moves to a specific node and moves
// through a round-robin load balancer.
func TestClusterRestartEndsBalanced(t *testing.T) {
	t.Parallel()
	const clients = 300
	for name, test := range map[string]struct {
		args      []string
		mostMoves uint64 // 0 means no limit, because the load balancer chooses the node
	}{
		// Each session moves once. In addition, a third of the sessions must leave the
		// first node, and a third must fill the last node.
		"public URLs": {nil, clients * 5 / 3 * 105 / 100},
		"round robin": {[]string{"--cluster.public_url=ws://" + harness.FrontAddress}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: append(test.args, "--node.supervised")})
			w := c.Gather(clients, harness.ChannelNames(5))
			planRebalance(c, w)
			out := restartCluster(c)
			where := w.SessionsByNode()
			t.Logf("%d moves of %d clients, which are on %v", w.CountMoves(), clients, where)
			for _, n := range c.Nodes {
				if math.Abs(float64(where[n.ID])-clients/3) > clients/3/10 {
					t.Errorf("sessions are on %v, want each node within 10 %% of its share:\n%s", where, out)
					break
				}
			}
			if test.mostMoves > 0 && w.CountMoves() > test.mostMoves {
				t.Errorf("%d moves, want at most %d", w.CountMoves(), test.mostMoves)
			}
			w.CheckUndisturbed()
		})
	}
}

// TestForcedRestartOfLoneNode verifies that --force restarts a node even if no other node
// can take its sessions.
func TestForcedRestartOfLoneNode(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 1, Args: []string{"--node.supervised"}})
	before := c.Nodes[0].MustView().Node("n1").GetIncarnation()
	restartCluster(c)
	if after := c.Nodes[0].MustView().Node("n1").GetIncarnation(); after <= before {
		t.Errorf("got incarnation %d, want one after %d", after, before)
	}
}

// exitRestart is the exit code with which a node asks its supervisor for a restart.
const exitRestart = 75

// restartCluster runs hawser cluster restart and returns the command's output. While the
// command runs, restartCluster acts as the nodes' supervisor and as the load balancer's
// health check.
func restartCluster(c *harness.Cluster) string {
	t := c.T
	t.Helper()
	var admins []string
	for _, n := range c.Nodes {
		admins = append(admins, "http://"+n.Admin)
	}
	args := []string{"cluster", "restart", "--admin=" + strings.Join(admins, ",")}
	if len(c.Nodes) == 1 {
		args = append(args, "--force") // the streams have no spare replica
	}
	var out, complaint string
	var code int
	done := make(chan struct{})
	t.Cleanup(func() { <-done }) // the command exits when the test's context is canceled
	go func() {
		defer close(done)
		out, complaint, code = harness.Run(t, nil, args...)
	}()
	testkit.Within(t, 2*harness.DrainTime, "hawser cluster restart ends", func() bool {
		for _, n := range c.Nodes {
			switch {
			case n.Gone():
				if code := n.Exit(); code != exitRestart {
					t.Errorf("%s: exit code %d, want %d", n.ID, code, exitRestart)
				}
				c.Front.Route(n.ID, "")
				c.Start(n)
			case n.Ready():
				c.Front.Route(n.ID, n.Edge)
			default:
				c.Front.Route(n.ID, "")
			}
		}
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
	if code != 0 {
		t.Fatalf("hawser cluster restart: exit code %d\n%s%s", code, out, complaint)
	}
	return out
}
