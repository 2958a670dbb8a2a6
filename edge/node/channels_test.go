package node

import (
	"context"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

// TestExplainChannel queries a real node about a channel and about the session that is
// subscribed to that channel.
func TestExplainChannel(t *testing.T) {
	n := startNode(t, func(c *config.Config) {
		c.Channels = []config.ChannelRule{
			{Pattern: "live", Subscribe: config.Allow},
			{Pattern: "news", Subscribe: config.Allow, Publish: config.Allow, PublishTo: "channel", Class: config.History},
		}
	})
	ctx := t.Context()
	c := connect(t, client.Config{URL: n.Addrs().WebSocket("demo")})
	for _, channel := range []string{"news", "live"} {
		if _, err := c.Subscribe(ctx, channel, func(context.Context, client.Publication) {}); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Publish(ctx, "news", []byte("1")); err != nil {
		t.Fatal(err)
	}
	explain := func(channel string) *api.Channel {
		t.Helper()
		explained, err := n.registry().Channel(ctx, "demo", channel)
		if err != nil {
			t.Fatal(err)
		}
		return explained
	}
	await(t, func() bool {
		news := explain("news")
		return news.Subscribers == 1 && news.History != nil && news.History.Messages == 1 && news.Nodes[0].ReadSeq == news.History.LastSeq
	})
	if live := explain("live"); live.Rule.Number != 1 || live.Subject != "hw.fire.demo.live" || live.Subscribers != 1 || live.History != nil {
		t.Errorf("got %+v with rule %+v, want one subscriber and no history", live, live.Rule)
	}
	if options := explain("live").RuleOptions; !slices.Contains(options, api.RuleOption{Key: "when_degraded", Value: "serve"}) {
		t.Errorf("got the options %v, want when_degraded with its default", options)
	}
	if other := explain("other"); other.Rule != nil || len(other.Notes) != 1 || !strings.Contains(other.Notes[0], "no channel rule matches") {
		t.Errorf("got %+v, want that no rule matches", other)
	}
	session, err := n.registry().Get(ctx, "demo", c.Session().ID)
	if err != nil || session.State == nil || !slices.Equal(session.State.Channels, []string{"live", "news"}) {
		t.Errorf("got %+v, %v, want both channels", session, err)
	}
}
