//go:build slow

package tenants

import (
	"strings"
	"testing"
	"time"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestPools moves a tenant into a pool, out of it by a drain, and back, while its clients receive
// publications.
func TestPools(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2,
		Own: func(n *harness.Node) []string {
			if n.ID == "n2" {
				return []string{"--cluster.pool=gold"}
			}
			return nil
		}})
	hawser := func(args ...string) string {
		t.Helper()
		stdout, stderr, _ := harness.Run(t, nil, append(args, "--admin=http://"+c.Nodes[0].Process.Admin)...)
		return stdout + stderr
	}
	wantOutput := func(want string, args ...string) {
		t.Helper()
		var got string
		if !testkit.Poll(func() bool { got = hawser(args...); return strings.Contains(got, want) }) {
			t.Fatalf("hawser %s: want %q in\n%s", strings.Join(args, " "), want, got)
		}
	}
	wantOutput("added", "tenant", "add", "demo", "--no-keys")
	channels := harness.ChannelNames(2)
	crowd := c.Gather(6, channels) // half of the clients connect to each node
	publisher := harness.StartPublisher(t, c.Nodes[0].NATS, channels, 50*time.Millisecond)
	awaitSessionsOn := func(node string) {
		t.Helper()
		testkit.Within(t, harness.DrainTime, "all sessions are on "+node, func() bool {
			return crowd.SessionsByNode()[node] == len(crowd.Listeners)
		})
		crowd.AwaitNews(publisher)
	}
	awaitSessionsOn("n1")
	crowd.ResetEvents()

	hawser("tenant", "set", "demo", "--pool=gold")
	awaitSessionsOn("n2")
	wantOutput("gold", "node", "ls")
	wantOutput(`"~^/ws/(demo)(/|$)" _gold;`, "front", "nginx")
	wantOutput(`"node": "n2"`, "explain", "session", "demo", "any-session", "-o", "json")

	hawser("node", "drain", "n2")
	awaitSessionsOn("n1")
	wantOutput(`no node in pool "gold" accepts sessions`, "doctor")
	hawser("node", "undrain", "n2")
	awaitSessionsOn("n2")

	// Cancel a drain as soon as the clients have moved. They must return even if the drain was
	// shorter than the interval at which n1 checks for changes.
	hawser("node", "drain", "n2")
	awaitSessionsOn("n1")
	hawser("node", "undrain", "n2")
	awaitSessionsOn("n2")

	publisher.Stop()
	crowd.AwaitLast(publisher)
	crowd.CheckHistory(publisher)
	crowd.CheckUndisturbed()
}
