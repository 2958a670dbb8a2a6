//go:build slow

package tests

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/edge/backend/webhook"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestWebhookReceiver runs the example receiver in deploy/manual/apps/webhooks.md.
func TestWebhookReceiver(t *testing.T) {
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("there is no python3")
	}
	_, program, _ := strings.Cut(harness.MustRead(t, "../deploy/manual/apps/webhooks.md"), "```python\n")
	program, _, ok := strings.Cut(program, "```")
	if !ok {
		t.Fatal("webhooks.md has no receiver")
	}
	address, secret := harness.FreeAddresses(t, 1)[0], webhook.NewSecret()
	host, port, _ := net.SplitHostPort(address)
	command := exec.Command(python, "-c", strings.Replace(program, "127.0.0.1", host, 1))
	command.Env = append(os.Environ(), "WEBHOOK_SECRET="+secret, "PORT="+port)
	printed, told := new(harness.Log), new(harness.Log)
	command.Stdout, command.Stderr = printed, told
	harness.Tie(command)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = command.Process.Kill(); _ = command.Wait() }()
	n := harness.Start(t, harness.Setup{
		Config: harness.OpenConfig +
			fmt.Sprintf("webhooks: [{name: app, url: 'http://%s/', secrets: [%s, %s]}]\n",
				address, webhook.NewSecret(), secret),
	})
	testkit.Eventually(t, "the webhook begins", func() bool { return n.Log.Find(harness.WebhookBegins) != nil })
	c := harness.NewSDK(t, n, client.Config{})
	if err := c.Connect(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	id := c.Session().ID
	if err := c.Close(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	if !testkit.Poll(func() bool { return strings.Contains(printed.String(), "'session.closed'") }) {
		t.Fatalf("the receiver has not printed that the session was closed, but\n%s%s", printed, told)
	}
	text := printed.String()
	if strings.Count(text, id) != 2 || !strings.Contains(text, "'session.opened'") ||
		!strings.Contains(text, "'cause': 'client_closed'") {
		t.Errorf("the receiver printed\n%s\nwant session %s opened and closed", text, id)
	}
}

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
	c := startInsidersWith(t, 3, config).Cluster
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
