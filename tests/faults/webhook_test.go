//go:build slow

package faults

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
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

// TestRefusedWebhooksStayIsolated verifies that a receiver that refuses all events of one user still gets those of another.
func TestRefusedWebhooksStayIsolated(t *testing.T) {
	t.Parallel()
	var refused, accepted atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a truncated body counts as neither
		if bytes.Contains(body, []byte(`"deleted-user"`)) {
			refused.Add(1)
			w.WriteHeader(http.StatusInternalServerError)
		} else if bytes.Contains(body, []byte(`"valid-user"`)) {
			accepted.Add(1)
		}
	}))
	t.Cleanup(server.Close)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  1,
		Config: harness.ClusterConfig + fmt.Sprintf("webhooks: [{name: app, url: %q, secrets: [%s]}]\n", server.URL, webhook.NewSecret()),
		Args:   []string{"--auth.hmac_secret=" + harness.Secret},
	})
	n := c.Nodes[0]
	testkit.Eventually(t, "the webhook begins", func() bool { return n.Log.Find(harness.WebhookBegins) != nil })
	connect := func(user string) {
		harness.DialSDK(t, n.Process, client.Config{Token: harness.TokenFunc(harness.MintToken(t, "--user="+user))})
	}

	connect("deleted-user")
	testkit.Eventually(t, "the receiver refuses an event", func() bool { return refused.Load() > 0 })
	connect("valid-user")
	testkit.Eventually(t, "the later event of another user arrives", func() bool { return accepted.Load() > 0 })
}
