//go:build slow

package node

import (
	"context"
	"encoding/json"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

// connectAs connects a client with a token that grants the given patterns. The client is
// anonymous if user is empty.
func connectAs(t *testing.T, n *Node, user string, grants ...string) *client.Client {
	t.Helper()
	cfg := client.Config{URL: n.Addrs().WebSocket("demo")}
	if user != "" {
		cfg.Token = func(context.Context, client.TokenReason) (string, error) {
			return auth.Mint(auth.MintOptions{Secret: devSecret, Tenant: "demo", User: user, Subscribe: grants})
		}
	}
	return connect(t, cfg)
}

// TestChannelAccessByName verifies the rules that reserve a channel for a user, and grants
// that match a prefix. The last rule is open, so a channel that fell through would be
// accessible.
func TestChannelAccessByName(t *testing.T) {
	n := startNode(t, func(c *config.Config) {
		c.Auth.HMACSecret = config.Secret(devSecret)
		c.Channels = []config.ChannelRule{
			{
				Pattern:         "user:{user}",
				Subscribe:       config.ByUser,
				Publish:         config.ByUser,
				PublishTo:       config.ToChannel,
				Class:           config.History,
				HistoryMessages: 5,
			},
			{Pattern: "box.{user}.*", Subscribe: config.ByUser},
			{Pattern: "private-*", Subscribe: config.ByToken},
			{
				Pattern:   ">",
				Subscribe: config.Allow,
				Publish:   config.Allow,
				PublishTo: config.ToChannel,
				Class:     config.History,
			},
		}
	})
	ann := connectAs(t, n, "ann@example.org", "private-App.*")
	other := connectAs(t, n, "ann@example", "user:*", "private-App*")
	star, anonymous := connectAs(t, n, "A*", "private-A*"), connectAs(t, n, "")
	for i, c := range []struct {
		client             *client.Client
		channel            string
		subscribe, publish bool
	}{
		{ann, "user:ann@example.org", true, true},
		{ann, "box.ann@example.org.inbox", true, false},
		{ann, "private-App.Models.User.17", false, false},
		{other, "private-App.Models.User.17", true, false},
		{other, "user:ann@example.org", false, false},
		{other, "box.ann@example.org.inbox", false, false},
		{star, "private-App.Models.User.17", false, false},
		{star, "user:Ann", false, false},
		{anonymous, "user:ann@example.org", false, false},
	} {
		_, subscribed := c.client.Subscribe(t.Context(), c.channel, func(context.Context, client.Publication) {})
		published := c.client.Publish(t.Context(), c.channel, []byte("1"))
		if (subscribed == nil) != c.subscribe || (published == nil) != c.publish {
			t.Errorf("case %d, %s: got %v and %v, want subscribe %v and publish %v",
				i, c.channel, subscribed, published, c.subscribe, c.publish)
		}
	}
}

// TestAdminChannelNames verifies that the admin API can address channels whose names have a
// meaning in URLs.
func TestAdminChannelNames(t *testing.T) {
	n := startNode(t, func(*config.Config) {})
	admin, err := adminclient.New(adminclient.Config{URLs: []string{"http://" + n.Addrs().Admin}})
	if err != nil {
		t.Fatal(err)
	}
	for _, channel := range []string{".", "..", "/", "//", "a/../b", "a/messages", "50% off?x=1#y", "%2F", "чат+1"} {
		if _, err := admin.Publish(t.Context(), "demo", channel, json.RawMessage("1")); err != nil {
			t.Errorf("publish to %q: %v", channel, err)
		}
		c, err := admin.Channel(t.Context(), "demo", channel)
		if err != nil || c.Channel != channel || c.History == nil || c.History.Messages != 1 {
			t.Errorf("%q: got %+v, %v, want one publication", channel, c, err)
		}
	}
}
