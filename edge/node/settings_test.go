//go:build slow

package node

import (
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/edge/protocols/pusher/pushernode"
)

// TestSettingsAreCompared verifies that the leader reports a reload that reached only one node, and
// a change that waits for a restart.
func TestSettingsAreCompared(t *testing.T) {
	firstConfig := memberConfig(t, "first")
	first, stopFirst := start(t, firstConfig)
	defer stopFirst()
	secondConfig := memberConfig(t, "second", "http://"+first.Addrs().Admin)
	secondConfig.NATS.URL, secondConfig.Edge.Shards = first.Addrs().NATS, 3
	second, stopSecond := start(t, secondConfig)
	defer stopSecond()
	reload := func(n *Node, c config.Config) {
		t.Helper()
		if err := n.Reload(c); err != nil {
			t.Fatal(err)
		}
	}

	secondConfig.Auth.HMACSecret, secondConfig.Cluster.JoinToken = "the new signing secret of this cluster", "unused"
	changed := secondConfig
	changed.Edge.Compression = "on"
	reload(second, changed)
	until(t, "the checkup names both problems", func() bool {
		got := getAdmin(t, first, "/v1/checkup")
		return strings.Contains(got, `the node's settings differ from those of first: auth.hmac_secret"`) &&
			strings.Contains(got, `the node must be restarted to apply changed settings: edge.compression"`)
	})
	for n, want := range map[*Node]string{
		first:  `hawser_cluster_setting_differs{node="second",setting="auth.hmac_secret"} 1`,
		second: `hawser_node_setting_pending_restart{setting="edge.compression"} 1`,
	} {
		if !strings.Contains(scrapeMetrics(t, n), want) {
			t.Errorf("the metrics of %s lack %s", n.member().Self, want)
		}
	}

	firstConfig.Auth.HMACSecret = secondConfig.Auth.HMACSecret
	reload(first, firstConfig)
	reload(second, secondConfig)
	until(t, "the findings end", func() bool {
		return !strings.Contains(getAdmin(t, first, "/v1/checkup"), "settings")
	})
}

// TestImpliedClassesAreCompared verifies that the API refuses the cache channels of a Pusher app that
// only one node has, and accepts other channels.
func TestImpliedClassesAreCompared(t *testing.T) {
	firstConfig := memberConfig(t, "first")
	firstConfig.Applications.Listen = "127.0.0.1:0"
	firstConfig.Channels = []config.ChannelRule{{Pattern: ">", Subscribe: config.Allow}}
	first, stopFirst := start(t, firstConfig)
	defer stopFirst()
	secondConfig := memberConfig(t, "second", "http://"+first.Addrs().Admin)
	secondConfig.NATS.URL, secondConfig.Channels = first.Addrs().NATS, firstConfig.Channels
	secondConfig.Pusher.Apps = []pushernode.App{{ID: "shop", Key: "shop", Secret: "the secret of the shop"}}
	_, stopSecond := start(t, secondConfig)
	defer stopSecond()
	publish := func(channel string) string {
		return postToAPI(t, first, config.DevAppKey, "publish", `{"tenant":"shop","channel":"`+channel+`"}`)
	}
	until(t, "the cache channel is refused", func() bool {
		return strings.Contains(publish("cache-prices"), "different rules")
	})
	until(t, "another channel is accepted", func() bool { return !strings.Contains(publish("prices"), `"message"`) })
}
