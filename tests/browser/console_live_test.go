//go:build slow

package browser

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/tenants"
	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// connect returns a client of the tenant "demo", which is closed when the test ends.
func (n *Node) connect() *client.Client {
	n.t.Helper()
	c, err := client.New(client.Config{URL: "ws://" + n.addrs.Edge + "/ws/demo"})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close(context.Background()) })
	if err := c.Connect(testkit.Context(n.t)); err != nil {
		n.t.Fatal(err)
	}
	return c
}

// listen returns the payloads that a new subscriber of a channel receives.
func (n *Node) listen(channel string) <-chan string {
	n.t.Helper()
	c, received := n.connect(), make(chan string, 16)
	testkit.Eventually(n.t, "the client subscribes", func() bool {
		_, err := c.Subscribe(testkit.Context(n.t), channel, func(_ context.Context, p client.Publication) {
			received <- string(p.Data)
		})
		return err == nil
	})
	return received
}

func (n *Node) admin() *adminclient.Client {
	return harness.NewAdmin(n.t, adminclient.Config{URLs: []string{"http://" + n.addrs.Admin}})
}

// publish publishes a text to a channel of the tenant "demo".
func (n *Node) publish(c *adminclient.Client, channel, text string) {
	n.t.Helper()
	testkit.Eventually(n.t, "the channel accepts a publication", func() bool {
		_, err := c.Publish(n.t.Context(), "demo", channel, []byte(`"`+text+`"`))
		return err == nil
	})
}

// wantNext fails the test unless the next payload is the given one.
func wantNext(t *testing.T, received <-chan string, want string) {
	t.Helper()
	select {
	case got := <-received:
		if got != want {
			t.Errorf("got the payload %s, want %s", got, want)
		}
	case <-testkit.Context(t).Done():
		t.Fatalf("got no payload, want %s", want)
	}
}

// exactPayloads would change if they were parsed and encoded again.
var exactPayloads = []string{`{"id":9007199254740993,"price":1.10,"2":"\u00e9"}`, `"123"`}

func TestConsolePublishesAsTyped(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	received := n.listen("fire.orders")
	tab := b.Open("console", "http://"+n.addrs.Admin+"/console/#channels/demo/fire.orders")
	for _, text := range append(exactPayloads, "plain text") {
		tab.Fill(id("publish-data"), text)
		tab.DoubleClick(id("publish"))
		wantNext(t, received, text)
		tab.Wait(id("notice"), "Published.")
	}
	tab.Fill(id("publish-data"), `{"a":1,}`)
	tab.Click(id("publish"))
	wantNext(t, received, `{"a":1,}`)
	tab.Wait(id("notice"), "not valid JSON")
	tab.CheckProblems(nil)
}

// TestConsoleChannelIsComplete verifies that a channel's list has every publication once, after a hidden tab and
// an outage, and that it marks what it cuts.
func TestConsoleChannelIsComplete(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, func(c *config.Config) {
		c.Channels = slices.Insert(c.Channels, 0, config.ChannelRule{
			Pattern:         "long",
			Subscribe:       config.Allow,
			Publish:         config.Refuse,
			Class:           config.History,
			HistoryMessages: 500,
		})
	})
	g, c := startGate(t, "http://"+n.addrs.Admin), n.admin()
	n.publish(c, "chat", "one")
	tab := b.Open("console", g.URL+"/console/#tenants")
	tab.Wait(id("live"), "Live")
	g.Cut()
	tab.visit("#channels/demo/chat")
	tab.Wait(id("stale"), "not responding")
	g.Restore()
	tab.Wait(id("messages"), "one")

	tab.setVisibility("hidden")
	n.publish(c, "chat", "two")
	tab.Wait(id("messages"), "two")
	tab.setVisibility("visible")
	g.Cut()
	tab.Wait(id("messages-status"), "Not watching")
	n.publish(c, "chat", "three")
	g.Restore()
	tab.Wait(watching("messages-status"), "")
	n.publish(c, "chat", "four")
	tab.Wait(id("messages"), "four")
	var got []string
	tab.evaluate(`[...document.querySelectorAll("#messages code")].map((e) => e.textContent)`, &got)
	if want := []string{"one", "two", "three", "four"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	for i := range 110 {
		n.publish(c, "long", fmt.Sprint(i))
	}
	n.publish(c, "long", strings.Repeat("é", 2500))
	tab.visit("#channels/demo/long")
	tab.Wait(id("messages")+" li:first-child", "Only the last 100 publications")
	tab.Wait(id("messages")+" li:last-child", "the beginning of 5,000 bytes")
	tab.screenshot("cut")
	tab.CheckProblems(lostRequests)
}

// TestConsoleFeedKeepsRefusals verifies that the feed collects while it is hidden, and that other events neither
// hide nor displace a refusal.
func TestConsoleFeedKeepsRefusals(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, func(c *config.Config) {
		c.Channels = slices.Insert(c.Channels, 0, config.ChannelRule{
			Pattern:   "closed",
			Subscribe: config.Refuse,
			Publish:   config.Refuse,
			Class:     config.Fire,
			PublishTo: config.ToChannel,
		})
	})
	tab := b.Open("console", "http://"+n.addrs.Admin+"/console/#activity/demo")
	tab.Wait(id("activity-text"), "Watching demo on")
	tab.setVisibility("hidden")
	c := n.connect()
	ignore := func(context.Context, client.Publication) {}
	if _, err := c.Subscribe(testkit.Context(t), "closed", ignore); err == nil {
		t.Fatal("got a subscription, want a refusal")
	}
	tab.Wait(id("activity-events"), "command refused closed")
	tab.setVisibility("visible")
	if _, err := c.Subscribe(testkit.Context(t), "fire.busy", ignore); err != nil {
		t.Fatal(err)
	}
	publisher := n.admin()
	testkit.Eventually(t, "the feed removes old lines", func() bool {
		for range 10 {
			n.publish(publisher, "fire.busy", "noise")
		}
		return strings.Contains(tab.Text(id("activity-events")), "Older lines were removed")
	})
	tab.Click(id("activity-refusals"))
	got := tab.Text(id("activity-events"))
	if !strings.Contains(got, "command refused") || strings.Contains(got, "fire.busy") {
		t.Errorf("got the feed %q, want only the refusal", got)
	}
	tab.CheckProblems(nil)
}

// TestConsoleSessionFollowsKick verifies that all parts of the sessions page agree after a kick.
func TestConsoleSessionFollowsKick(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := b.Open("console", "http://"+n.addrs.Admin+"/console/#sessions")
	tab.Wait(id("search-text"), "No connected sessions")
	n.connect()
	tab.Click(id("found") + " a")
	session := tab.Text(id("found") + " a")
	tab.Wait(id("session-verdict"), "is connected to")
	tab.Click(id("kick"))
	tab.Wait(id("session-facts"), "disconnected")
	tab.wantAbsent("is connected to")
	tab.Wait(id("timeline")+` li[data-event="closed"]`, "")
	tab.Wait(id("session-verdict"), "kicked")
	tab.Wait(id("found")+fmt.Sprintf(`:not(:has(a[href$=%q]))`, session), "")
	tab.CheckProblems(lostRequests)
}

func TestConsoleSuspendedChannel(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	settings := tenants.Settings{Auth: tenants.Auth{HMACSecret: tenants.NewSigningSecret()}, Suspended: true}
	if _, err := n.admin().AddTenant(t.Context(), "acme", settings); err != nil {
		t.Fatal(err)
	}
	tab := b.Open("console", "http://"+n.addrs.Admin+"/console/#channels/acme/fire.news")
	tab.Wait(id("channel-notes"), "the tenant is suspended")
	tab.Fill(id("publish-data"), "hello")
	tab.Click(id("publish"))
	tab.Wait(id("notice"), "tenant acme is suspended")
}
