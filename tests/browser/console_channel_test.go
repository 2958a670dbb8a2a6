//go:build slow

package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// These names contain characters that are special in URLs and in HTML.
const (
	awkwardBoard = "board:чат/50% #1?<img src=x"
	awkwardRoom  = "room:a/../b, %2F  <b"
)

// TestConsoleStoredChannels inspects and purges a state channel and a channel with history on
// a real node.
func TestConsoleStoredChannels(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, serveAPI, func(c *config.Config) {
		c.Channels = slices.Insert(c.Channels, 0, config.ChannelRule{
			Pattern:    "board:*",
			Subscribe:  config.Allow,
			Publish:    config.Refuse,
			Class:      config.State,
			StateLease: 5 * time.Minute,
			Presence:   true,
		})
	})
	for range 2 {
		c, err := client.New(client.Config{URL: "ws://" + n.addrs.Edge + "/ws/demo"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		if err := c.Connect(testkit.Context(t)); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the client subscribes to the room", func() bool {
			_, err := c.Subscribe(testkit.Context(t), awkwardRoom, func(context.Context, client.Publication) {})
			return err == nil
		})
	}
	ops := []string{`{"op":"append","key":"reply","text":"A hawser is a thick rope."}`}
	for i := range 120 {
		ops = append(ops, fmt.Sprintf(`{"op":"set","key":"card:%03d","data":{"title":"<img src=x>"}}`, i))
	}
	send(t, http.MethodPost, "http://"+n.addrs.App+"/v1/update", "Authorization", "Bearer "+config.DevAppKey,
		fmt.Sprintf(`{"tenant":"demo","channel":%q,"ops":[%s]}`, awkwardBoard, strings.Join(ops, ",")))

	console := "http://" + n.addrs.Admin + "/console/"
	tab := b.open(command{Do: "open", Tab: "console", URL: console + "#channels", Scheme: "dark"})
	tab.Click(id("busiest") + " a")
	tab.Wait(id("channel-facts"), "2 sessions, 2 users")
	tab.Wait(id("watch")+`[aria-pressed="true"]`, "")
	tab.Fill(id("publish-event"), "shipped")
	tab.Fill(id("publish-data"), "order 17")
	tab.Click(id("publish"))
	tab.Wait(id("messages"), "shipped order 17")
	tab.Wait(id("channel-facts"), "1 publication,")
	tab.screenshot("room-dark")
	tab.Click(id("purge"))
	tab.Wait(id("purge-dialog"), "stored publications")
	tab.Click(id("purge-confirm"))
	tab.Wait(id("channel-facts"), "0 publications")
	tab.Wait(id("messages")+":empty", "")

	tab.Click(id("tab-sessions"))
	tab.Click(id("found") + " a")
	tab.Click(id("session-facts") + " a")
	tab.Wait("main:not([hidden]) "+id("channel-facts"), "2 sessions")
	tab.Click(id("tab-cluster"))
	tab.Wait(id("streams"), "STATE")
	tab.screenshot("streams-dark")
	tab.CheckProblems(nil)
	b.do(command{Do: "close", Tab: tab.name}, nil)

	for _, view := range []command{
		{Tab: "light", Scheme: "light"},
		{Tab: "phone", Scheme: "dark", Width: 390, Height: 844},
	} {
		view.Do, view.URL = "open", console+"#channels/demo/"+url.PathEscape(awkwardBoard)
		tab = b.open(view)
		tab.Wait(id("channel-title"), awkwardBoard)
		tab.Wait(id("channel-facts"), "121, 1 streaming")
		tab.Wait(id("keys")+` tr:first-child[data-status="streaming"]`, "A hawser is")
		tab.Wait(id("keys"), `{"title":"<img src=x>"}`)
		tab.Wait(id("keys-text"), "Showing 100 of 121 keys")
		tab.screenshot("board-" + view.Tab)
	}
	var width int
	tab.evaluate(`document.documentElement.scrollWidth`, &width)
	if width > 390 {
		t.Errorf("the page is %d px wide, want at most 390", width)
	}
	if got := tab.Count("#channels img, #channel-messages:not([hidden])"); got != 0 {
		t.Errorf("got %d images or publish forms on the page of a state channel, want none", got)
	}
	tab.Click(id("purge"))
	tab.Wait(id("purge-dialog"), awkwardBoard)
	tab.screenshot("purge-phone")
	tab.Click(id("purge-close"))
	tab.Fill(id("keys-prefix"), "card:11")
	tab.Wait(id("keys-text"), "10 keys.")
	tab.Click(id("purge"))
	tab.Click(id("purge-confirm"))
	tab.Wait(id("keys-text"), "No key has this prefix")
	tab.evaluate(`location.hash = "#channels/demo/board:50%"`, nil) // typed by hand, without escapes
	tab.Wait(id("channel-title"), "demo / board:50%")
	tab.Wait(id("keys-text"), "The channel has no keys")
	tab.CheckProblems(nil)
}
