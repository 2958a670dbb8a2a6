//go:build slow

package browser

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestConsoleShowsMistakes finds a missing grant and a mistyped channel, both live and afterward.
func TestConsoleShowsMistakes(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, serveAPI, func(c *config.Config) {
		c.Channels = slices.Insert(c.Channels, 0, config.ChannelRule{
			Pattern:   "board:*",
			Subscribe: config.Refuse,
			Publish:   config.Refuse,
			Class:     config.Fire,
			PublishTo: config.ToChannel,
		})
	})
	tab := b.open(command{Do: "open", Tab: "console", URL: "http://" + n.addrs.Admin + "/console/#activity"})
	tab.Fill(id("activity-tenant"), "demo")
	tab.Click(id("activity-open"))
	tab.Wait(id("activity-text"), "Watching demo on")
	publish := func(tenant, channel string) {
		send(t, http.MethodPost, "http://"+n.addrs.App+"/v1/publish", "Authorization", "Bearer "+config.DevAppKey,
			fmt.Sprintf(`{"tenant":%q,"channel":%q,"data":1}`, tenant, channel))
	}
	publish("demo", "fire.shop.1") // it has no subscriber yet

	c, err := client.New(client.Config{URL: "ws://" + n.addrs.Edge + "/ws/demo"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	if err := c.Connect(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	for _, channel := range []string{awkwardBoard, awkwardBoard, "fire.shop.1"} {
		_, err := c.Subscribe(testkit.Context(t), channel, func(context.Context, client.Publication) {})
		if (err != nil) != (channel == awkwardBoard) {
			t.Fatalf("%s: got %v", channel, err)
		}
	}
	publish("other", "fire.elsewhere")
	publish("demo", "fire.shop.01")
	publish("demo", "fire.shop.1")
	for _, text := range []string{
		"client accepted",
		"command refused " + awkwardBoard,
		"backend publish fire.shop.01",
		"delivered fire.shop.1 to 1",
	} {
		tab.Wait(id("activity-events"), text)
	}
	tab.Wait(id("activity-events")+`:not(:has(a[href$="elsewhere"], img))`, "")
	tab.screenshot("feed")

	tab.Click(id("activity-events") + ` li:nth-child(2) a[href^="#sessions"]`)
	tab.Wait(id("refusals"), "subscribe "+awkwardBoard+" 403")
	tab.Wait(id("refusals"), "(2 times)")
	tab.screenshot("refusals")
	tab.Click(id("tab-channels"))
	tab.Wait(id("unheard")+`:not(:has(a[href$="shop.1"]))`, "fire.shop.01")
	tab.screenshot("unheard")
}
