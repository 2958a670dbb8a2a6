//go:build slow

package faults

import (
	"context"
	"fmt"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/edge/backend/webhook"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestWebhooksAreExact repeatedly kills the node that sends webhooks while sessions connect
// and disconnect. It verifies that the receiver gets every journal event, in order within
// each session, and ends up with the correct set of connected sessions.
//
// NATS is embedded, so each kill also takes down a replica of the journal.
func TestWebhooksAreExact(t *testing.T) {
	t.Parallel()
	h := harness.NewWebhookReceiver()
	server := httptest.NewServer(h)
	defer server.Close()
	config := harness.ClusterConfig +
		fmt.Sprintf("webhooks: [{name: app, url: %q, secrets: [%s], batch: 20, channels: ['>']}]\n",
			server.URL, webhook.NewSecret())
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Config: config, Errors: crashErrors})
	testkit.Eventually(t, "the webhook begins", func() bool {
		return slices.ContainsFunc(c.Nodes, func(n *harness.Node) bool {
			return n.Log.Find(harness.WebhookBegins) != nil
		})
	})
	w := c.Gather(harness.Scaled(t, 200), harness.ChannelNames(3))
	ctx, stop := context.WithCancel(t.Context())
	var guests sync.WaitGroup
	for range 3 {
		guests.Go(func() {
			next := time.NewTicker(20 * time.Millisecond)
			defer next.Stop()
			for ; ctx.Err() == nil; <-next.C {
				guest := harness.NewSDK(t, nil, client.Config{
					URL:  "ws://" + harness.FrontAddress + "/ws/demo",
					Dial: c.Front.Dial,
				})
				_ = guest.Connect(ctx) // may fail if the node is being killed
				_ = guest.Close(context.Background())
			}
		})
	}
	for range harness.Repeated(t, 20) {
		victim, before := c.Leader(), h.Count()
		testkit.Eventually(t, victim.ID+" sends", func() bool { return h.Count() > before })
		c.Crash(victim)
		c.Start(victim)
	}
	stop()
	guests.Wait()
	w.AwaitConnected()
	awaitAccounts(c, testkit.Patience, len(w.Listeners))
	var channels []string
	for _, channel := range harness.ChannelNames(3) {
		channels = append(channels, channel, "fire."+channel)
	}
	h.CheckAgainstJournal(t, c.Nodes[0].Process.NATS, channels)
	if twice := h.RepeatedChanges(); len(twice) > 0 {
		t.Errorf("twice in a row: %q", twice)
	}
}
