//go:build slow

package operate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/embedded"
	"hawser/edge/client"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// growthConfig retains enough publications for a client that reconnects late.
const growthConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
edge: {accept_rate: 0, recovery_messages: 20000}
channels:
  - {pattern: board, subscribe: allow, publish: allow, class: state}
  - {pattern: "fire.>", subscribe: allow}
  - {pattern: "room.>", subscribe: allow, class: history, history_messages: 20000}
`

// growthTraffic is a publisher with its subscribers. It measures how long publications wait.
type growthTraffic struct {
	t         *testing.T
	crowd     *harness.Crowd
	publisher *harness.Publisher

	mu      sync.Mutex
	longest time.Duration // longest time without an acknowledgment during the current step
}

func startGrowthTraffic(t *testing.T, c *harness.Cluster) *growthTraffic {
	channels := harness.ChannelNames(2)
	g := &growthTraffic{t: t, crowd: c.Gather(6, channels)}
	g.publisher = harness.StartPublisher(t, c.Nodes[0].NATS, channels, 40*time.Millisecond)
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	t.Cleanup(func() { cancel(); watching.Wait() })
	watching.Go(func() {
		var count uint64
		since := time.Now()
		for range ticks.Each(ctx, 5*time.Millisecond) {
			g.mu.Lock()
			g.longest = max(g.longest, time.Since(since))
			g.mu.Unlock()
			if now := g.publisher.Published(); now != count {
				count, since = now, time.Now()
			}
		}
	})
	return g
}

// step runs do, waits until every client receives new publications, and logs the longest pause.
func (g *growthTraffic) step(name string, do func()) {
	g.t.Helper()
	began := time.Now()
	do()
	g.crowd.AwaitNews(g.publisher)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.t.Logf("%s: took %v; the longest pause between acknowledgments was %v",
		name, harness.Since(began), g.longest.Round(time.Millisecond))
	g.longest = 0
}

// check verifies that every client has received every acknowledged publication once, in order
// and without being told of a gap.
func (g *growthTraffic) check() {
	g.t.Helper()
	g.publisher.Stop()
	g.crowd.AwaitLast(g.publisher)
	g.crowd.CheckHistory(g.publisher)
}

// awaitServersAndReplicas waits until JetStream has the given number of servers, and each of them has a
// current replica of every stream.
func awaitServersAndReplicas(t *testing.T, c *harness.Cluster, want int) {
	t.Helper()
	var last *api.NATS
	if !testkit.Poll(func() bool {
		state, err := c.Admin().Cluster(t.Context())
		if err != nil || state.NATS == nil {
			return false
		}
		last = state.NATS
		for _, s := range last.Streams {
			if s.Replicas != want || len(s.Copies) != want || s.Missing > 0 || s.Reason != "" {
				return false
			}
		}
		return len(last.Servers) == want && len(last.Streams) > 0
	}) {
		t.Fatalf("want %d servers and replicas, got %+v", want, last)
	}
}

// runOn runs an operator command against a node and returns its output.
func runOn(t *testing.T, n *harness.Node, args ...string) (output string, code int) {
	t.Helper()
	stdout, stderr, code := harness.Run(t, nil, append(args, "--admin=http://"+n.Admin)...)
	return stdout + stderr, code
}

// removeNode removes a node with the operator's commands, which it sends to another node.
func removeNode(t *testing.T, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	other, commands := harness.Without(c.Live(), n)[0], [][]string{{"node", "remove", n.ID, "--force"}}
	if n.Up {
		commands = [][]string{{"node", "drain", n.ID, "--wait"}, {"node", "remove", n.ID}}
	}
	n.Up = false
	c.Front.Route(n.ID, "")
	for _, command := range commands {
		mustRunOn(t, other, command...)
	}
}

// mustRunOn is like runOn, but repeats the command for as long as it advises that.
func mustRunOn(t *testing.T, n *harness.Node, args ...string) {
	t.Helper()
	output, code := "", 0
	testkit.Poll(func() bool {
		output, code = runOn(t, n, args...)
		return !strings.Contains(output, "retry shortly")
	})
	if code != 0 {
		t.Fatalf("hawser %s: exit code %d: %s", strings.Join(args, " "), code, output)
	}
}

// connectAndVanish starts the NATS server of a node that never enters the ring, and stops it
// once it counts toward the JetStream quorum.
func connectAndVanish(t *testing.T, seed *harness.Node, id string) {
	t.Helper()
	s, err := embedded.Start(t.Context(), embedded.Options{
		NodeID: id,
		Config: embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(),
			Held: true, Cluster: embedded.Cluster{Name: "hawser", Listen: "127.0.0.1:0"}},
	}, conditions.NewLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := errors.Join(s.Follow(seed.ID), s.Admit(t.Context(), []string{
		"nats://" + seed.Host + ":6222",
	})); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, id+" is a member of JetStream", func() bool { return s.Group(nil).Count() == 2 })
}

// growthErrors are the ERROR messages of a node that has been removed.
var growthErrors = []string{"nats server"}

// TestGrowAndShrink takes a cluster from one node to three and back under traffic. The first
// node, which is also the leader, is removed first.
func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  1,
		Config: growthConfig,
		Errors: growthErrors,
	})
	testkit.Eventually(t, "the first node is ready", c.Nodes[0].Ready)
	writer := harness.DialSDK(t, c.Nodes[0].Process, client.Config{})
	written, err := writer.Update(testkit.Context(t), "board", client.Set("title", []byte(`"first"`)))
	if err = errors.Join(err, writer.Close(testkit.Context(t))); err != nil {
		t.Fatal(err)
	}
	g := startGrowthTraffic(t, c)
	g.step("one node", func() { awaitServersAndReplicas(t, c, 1) })
	for nodes := 2; nodes <= 3; nodes++ {
		g.step(fmt.Sprint("grow to ", nodes), func() { c.Add(1); awaitServersAndReplicas(t, c, nodes) })
	}
	g.crowd.CheckSessions()
	for nodes := 2; nodes >= 1; nodes-- {
		g.step(fmt.Sprint("shrink to ", nodes), func() {
			leader := c.Leader()
			removeNode(t, c, leader)
			leader.Kill()
			awaitServersAndReplicas(t, c, nodes)
		})
	}
	g.check()
	writer = harness.DialSDK(t, c.Live()[0].Process, client.Config{})
	if _, err := writer.UpdateIf(testkit.Context(t), "board", written,
		client.Set("title", []byte(`"last"`))); err != nil {
		t.Errorf("the state channel is no longer at the position that the first node reported: %v", err)
	}
}

// TestSecondNodeFails verifies that status and doctor warn about two nodes, that removing a
// dead second node makes history available again, and that the node can then be replaced.
func TestSecondNodeFails(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  1,
		Config: growthConfig,
		Errors: append(growthErrors, harness.EvictionErrors...),
		NATS:   harness.ManualNATS, // the server of connectAndVanish has no certificate and no password
		Own: func(n *harness.Node) []string {
			return []string{"--nats.listen=" + n.Host + ":4222", "--nats.cluster_listen=" + n.Host + ":6222"}
		},
	})
	first := c.Nodes[0]
	testkit.Eventually(t, "the first node is ready", first.Ready)
	g := startGrowthTraffic(t, c)
	g.step("grow to 2", func() { c.Add(1); awaitServersAndReplicas(t, c, 2) })
	for _, command := range [][]string{{"cluster", "status"}, {"doctor"}} {
		if output, _ := runOn(t, first, command...); !strings.Contains(output, "two nodes tolerate no failure") {
			t.Errorf("hawser %s does not warn about two nodes:\n%s", command[0], output)
		}
	}
	g.step("the second node dies and is removed", func() {
		c.Crash(c.Nodes...) // after a restart, the first node has no JetStream leader
		c.Launch(first, first.Edge, first.Admin, first.Peer)
		first.AwaitServing()
		first.Up = true
		c.Front.Route(first.ID, first.Edge)
		c.AwaitDown(c.Nodes[1])
		removeNode(t, c, c.Nodes[1])
		awaitServersAndReplicas(t, c, 1)
	})
	g.step("a join fails after its NATS server has connected", func() {
		connectAndVanish(t, first, "n9")
		mustRunOn(t, first, "node", "remove", "n9")
		awaitServersAndReplicas(t, c, 1)
	})
	c.Nodes = c.Nodes[:1] // the next node has the ID of the removed node
	g.step("two nodes join at once", func() { c.Add(2); awaitServersAndReplicas(t, c, 3) })
	g.step("all nodes restart", func() {
		all := c.Live()
		c.Crash(all...)
		c.Start(all...)
		awaitServersAndReplicas(t, c, 3)
	})
	g.check()
}

// TestBootstrapWithoutRoutes verifies that nodes that create a cluster together learn each
// other's NATS addresses.
func TestBootstrapWithoutRoutes(t *testing.T) {
	t.Parallel()
	hosts := []string{harness.Loopback(), harness.Loopback(), harness.Loopback()}
	var nodes []*harness.Process
	for i, host := range hosts {
		n := harness.Launch(t, harness.Setup{
			Config: harness.ClusterConfig,
			Args: []string{
				fmt.Sprint("--node.id=n", i+1),
				"--admin.listen=" + host + ":8090",
				"--cluster.listen=" + host + ":8070",
				"--nats.cluster_listen=" + host + ":6222",
				"--cluster.bootstrap_expect=3",
				"--cluster.join=http://" + strings.Join(hosts, ":8090,http://") + ":8090",
			},
		})
		t.Cleanup(n.Kill)
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.AwaitServing()
		testkit.Eventually(t, "the node is ready", n.Ready)
	}
	admin := harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + nodes[0].Admin}, HTTP: harness.Web})
	testkit.Eventually(t, "JetStream has three servers", func() bool {
		state, err := admin.Cluster(t.Context())
		return err == nil && state.NATS != nil && len(state.NATS.Servers) == 3
	})
}
