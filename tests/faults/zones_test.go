//go:build slow

package faults

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startZones starts three nodes. Each letter of zones is the zone of one node,
// including nodes that are added later.
func startZones(t *testing.T, zones, config string) *harness.Cluster {
	t.Helper()
	return harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: config,
		Args:   []string{harness.NoRelays},
		Errors: crashErrors,
		Own: func(n *harness.Node) []string {
			i := int(n.ID[1] - '1')
			return []string{"--cluster.zone=" + zones[i:i+1]}
		},
	})
}

// awaitZoneLoss waits until all replicas are current and the summary of hawser cluster
// status equals want.
func awaitZoneLoss(c *harness.Cluster, want string) (status *api.Cluster) {
	c.T.Helper()
	var err error
	if !testkit.PollFor(healTime, func() bool {
		status, err = c.Admin().Cluster(c.T.Context())
		return err == nil && checkup.ZoneLoss(status.Zones) == want && status.NATS != nil &&
			!slices.ContainsFunc(status.NATS.Streams, func(s api.NATSStream) bool {
				return s.Missing > 0 || s.Reason != ""
			})
	}) {
		c.T.Fatalf("got %+v, %v; want the zone loss %q", status, err, want)
	}
	return status
}

// TestZoneLoss grows a cluster from the zones a, a, b to a, a, b, b, c. It then freezes
// each zone in turn, because a freeze is harder to detect than a crash. A zone stays frozen
// until history works without it. The test logs how long that takes.
func TestZoneLoss(t *testing.T) {
	t.Parallel()
	const zones = "aabbc"
	c := startZones(t, zones, "")
	awaitZoneLoss(c, "would not survive the loss of zone a")
	testkit.Eventually(t, "doctor names zone a", func() bool {
		report, err := c.Admin().Checkup(t.Context())
		return err == nil &&
			slices.ContainsFunc(report.Findings, func(f api.Finding) bool {
				return strings.Contains(f.What, "loss of zone a")
			})
	})
	channels := harness.ChannelNames(2)
	w := c.Gather(10, channels)
	p := harness.StartPublisher(t, c.NATSURL(), channels, 100*time.Millisecond)
	w.AwaitNews(p)

	c.Add(2)
	began := time.Now()
	awaitZoneLoss(c, "would survive")
	t.Logf("the replicas were spread %v after the nodes joined", time.Since(began).Round(time.Second))
	w.AwaitNews(p)
	w.CheckUndisturbed()

	for _, zone := range awaitZoneLoss(c, "would survive").Zones {
		var lost []*harness.Node
		for _, id := range zone.Nodes {
			lost = append(lost, c.Node(id))
		}
		awaitZoneLoss(c, "would survive")
		began := time.Now()
		for _, n := range lost {
			n.Signal(syscall.SIGSTOP)
		}
		for _, n := range harness.Without(c.Live(), lost...) {
			awaitHistory(t, n, "probe."+zone.Name+n.ID)
		}
		t.Logf("history worked on all nodes %v after the loss of zone %s; the promise is 15s",
			time.Since(began).Round(100*time.Millisecond), zone.Name)
		c.Crash(lost...)
		w.AwaitConnected()
		w.AwaitNews(p)
		c.Start(lost...)
		c.AwaitRing()
	}
	p.Stop()
	w.AwaitLast(p)
	w.CheckHistory(p)
}

// awaitHistory waits until a new client of a node can publish to a channel and read its history.
func awaitHistory(t *testing.T, n *harness.Node, channel string) {
	t.Helper()
	c := harness.DialSDK(t, n.Process, client.Config{})
	if !testkit.PollFor(healTime, func() bool {
		if c.Publish(t.Context(), channel, []byte("1")) != nil {
			return false
		}
		page, err := c.History(t.Context(), channel, client.HistoryQuery{Limit: 1})
		return err == nil && len(page.Publications) == 1
	}) {
		t.Fatalf("history does not work on %s", n.ID)
	}
}

// TestHistoryOutageKeepsNodesReady kills the only replica of a JetStream stream. The outage
// affects all nodes equally, so they must stay ready and serve the other channels.
func TestHistoryOutageKeepsNodesReady(t *testing.T) {
	t.Parallel()
	c := startZones(t, "aaa", strings.Replace(mixed, "class: history", "class: history, replicas: 1", 1))
	holder := c.Node(awaitZoneLoss(c, "would not survive the loss of zone a").NATS.Streams[0].Leader)
	others := harness.Without(c.Live(), holder)
	l := listen(t, others[0].Process, client.Proto, "news")
	began := time.Now()
	c.Crash(holder)
	testkit.Eventually(t, "the client is told", func() bool {
		return l.last() == client.Degraded{On: true, Reason: "history"}
	})
	t.Logf("the client was told after %v", time.Since(began).Round(100*time.Millisecond))
	testkit.Stays(t, 7*time.Second, "the other nodes are ready", func() bool {
		return others[0].Ready() && others[1].Ready()
	})

	sender := harness.DialSDK(t, others[1].Process, client.Config{})
	for _, channel := range []string{"fire.x", "strict.x"} {
		sink := harness.SubscribeSDK(t, l.client, channel)
		testkit.Eventually(t, fmt.Sprint(channel, " delivers"), func() bool {
			return sender.Publish(t.Context(), channel, []byte("1")) == nil && len(sink.All()) > 0
		})
	}
	c.Start(holder)
	testkit.Eventually(t, "the degradation is over", func() bool { return l.last() == over })
	l.checkConnected()
}

// TestNodeWithoutHistoryRepelsClients gives one node a JetStream domain that does not exist.
func TestNodeWithoutHistoryRepelsClients(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2, NATS: harness.ExternalNATS, Own: func(n *harness.Node) []string {
		if n.ID == "n2" {
			return []string{"--nats.jetstream_domain=elsewhere"}
		}
		return nil
	}})
	testkit.Eventually(t, "n2 is not ready because n1 has history", func() bool {
		_, body, _ := harness.Get("http://" + c.Nodes[1].Process.Admin + "/readyz")
		return strings.Contains(body, "history is unavailable on this node but works on n1")
	})
	if !c.Nodes[0].Ready() {
		t.Error("n1 is not ready")
	}
}
