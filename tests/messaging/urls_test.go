//go:build slow

package messaging

import (
	"fmt"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestURLs verifies that clients with two node URLs and no load balancer reconnect when
// their node is killed, without missing a publication.
func TestURLs(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Args:   []string{harness.NoRelays},
		Errors: harness.EvictionErrors,
	})
	lives, dies := c.Nodes[0], c.Nodes[1]
	var clients []*client.Client
	var sinks []*harness.Sink
	for _, p := range harness.Protocols {
		sdk := harness.DialSDK(t, nil, client.Config{
			URL:      "ws://" + dies.Edge + "/ws/demo",
			MoreURLs: []string{"ws://" + lives.Edge + "/ws/demo"},
			Protocol: p,
		})
		clients, sinks = append(clients, sdk), append(sinks, harness.SubscribeSDK(t, sdk, "news"))
	}
	nc := harness.ConnectApp(t, lives.NATS)
	var sent [][]byte
	publish := func() {
		t.Helper()
		sent = append(sent, fmt.Appendf(nil, "%d", len(sent)))
		if _, err := nc.RequestWithContext(testkit.Context(t), "hw.pub.demo.news", sent[len(sent)-1]); err != nil {
			t.Fatalf("publish: %v", err)
		}
	}
	publish()
	for _, s := range sinks {
		s.Want(t, sent...)
	}
	c.Crash(dies)
	publish()
	for i, s := range sinks {
		s.Want(t, sent...)
		session, stats := clients[i].Session(), clients[i].Stats()
		if session.Node != lives.ID || !session.Resumed || stats.Gaps != 0 {
			t.Errorf("%s: got %+v and %+v, want the session on %s, and no gap",
				harness.Protocols[i], session, stats, lives.ID)
		}
	}
}
