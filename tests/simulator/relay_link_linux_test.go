//go:build slow

package simulator

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/proxy"
	"hawser/sim/testbed/subscriber"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestBrokenRelayLink cuts the link between the two nodes of a relayed client. Both nodes still reach NATS and
// the leader, so neither stops serving. The client has no timeout of its own, so its entry node must disconnect it.
func TestBrokenRelayLink(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	program, network := harness.HawserBinary(t), proxy.NewNetwork(0)
	defer network.Close()
	defer testkit.CountNodes(t, 3)()
	c, err := testbed.NewCluster(testbed.Config{
		Name:    "node",
		Launch:  testbed.Program(program),
		Network: network,
		Settings: testbed.Settings{
			"auth.allow_anonymous": true,
			"channels":             []map[string]any{{"pattern": "news", "subscribe": "allow"}},
		},
	})
	must(err)
	defer c.Close()
	must(c.StartNATS([]string{program, "sim", "nats-server"}, "nats"))
	must(c.Bootstrap(3))
	for _, n := range c.Nodes() {
		must(n.Start())
	}
	must(c.AwaitHealthy(t.Context()))

	// Only the home node accepts sessions.
	leader, entry, home := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
	admin := testbed.Admin(c.Nodes()...)
	testkit.Eventually(t, "the first node leads", func() bool {
		_, _ = admin.TransferLeadership(t.Context(), leader.ID) // the result is checked below
		all, err := admin.Nodes(t.Context())
		return err == nil &&
			slices.ContainsFunc(all.Nodes, func(n api.Node) bool { return n.ID == leader.ID && n.Leader })
	})
	for _, n := range []*testbed.Node{leader, entry} {
		testkit.Eventually(t, "the weight is set", func() bool {
			_, err := admin.SetWeight(t.Context(), n.ID, 0)
			return err == nil
		})
	}

	feed := new(ledger.Ledger).AddFeed(ledger.Feed{Name: "news", Class: ledger.Fire})
	client := subscriber.New(subscriber.Config{
		Kind:    subscriber.Plain,
		Tenant:  "demo",
		Channel: "news",
		Account: feed.Open(subscriber.Plain.Describe("client")),
		Front:   &c.Front,
	})
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.Front.Route(entry.ID, entry.Edge)
	running.Go(func() { c.Balance(ctx, entry) })
	running.Go(func() { _ = client.Run(ctx) }) // only an SDK can fail to start
	isAtHome := func() bool { return strings.Contains(client.Account.String(), "at "+home.ID) }
	testkit.Eventually(t, "the client is relayed", func() bool {
		if !isAtHome() {
			client.Drop()
		}
		return client.IsStable() && isAtHome()
	})

	network.Break("cut", []string{entry.ID}, []string{home.ID}, proxy.Toxic{Cut: true})
	network.Break("cut", []string{home.ID}, []string{entry.ID}, proxy.Toxic{Cut: true})
	testkit.Eventually(t, "another node serves the client", func() bool { return client.IsOnline() && !isAtHome() })
}
