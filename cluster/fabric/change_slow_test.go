//go:build slow

package fabric

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

func (n *liveNode) eventsOf(channel string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.events[channel])
}

func runJetStream(t *testing.T) string {
	return natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir = true, t.TempDir()
	}).ClientURL()
}

// flow subscribes all nodes to a channel and keeps publishing. Its result stops that, and verifies
// that every node has received each publication once and in order.
func (c *liveCluster) flow(channel string, send func(data []byte) error) (stop func()) {
	for _, n := range c.nodes {
		natstest.Eventually(c.t, "the node subscribes", func() bool { _, err := n.join(channel); return err == nil })
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var sender sync.WaitGroup
	var sent []string
	sender.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-tick {
			text, began := fmt.Sprint(len(sent)), time.Now()
			if err := send([]byte(text)); err == nil {
				sent = append(sent, text)
			} else if err != status.ErrRuleChanging || time.Since(began) < 4*time.Second {
				c.t.Errorf("publication %s on %s: %v", text, channel, err)
				return
			}
		}
	})
	return func() {
		cancel()
		sender.Wait()
		for _, n := range c.nodes {
			natstest.Poll(func() bool { return c.t.Failed() || len(n.eventsOf(channel)) >= len(sent) })
			if got := n.eventsOf(channel); !slices.Equal(got, sent) {
				c.t.Errorf("%s on %s: got %v, want %d publications", channel, n.cfg.NodeID, got, len(sent))
			}
		}
	}
}

func (c *liveCluster) flowFromNode(channel string) (stop func()) {
	return c.flow(channel, func(data []byte) error { return publish(c.nodes[1].Fabric, "acme", channel, data) })
}

func (n *liveNode) recovers(t *testing.T, channel string, since *clientv1.Position) bool {
	t.Helper()
	h, err := awaitCallback(t.Context(), func(done func(*clientv1.History, error)) {
		n.History("acme", &clientv1.GetHistory{Channel: channel, Since: since, Limit: 1}, done)
	})
	recovered, fetchErr := awaitCallback(t.Context(), func(done func(bool, error)) {
		n.Fetch("acme", channel, since, func(_ []*clientv1.Publication, recovered bool, err error) {
			done(recovered, err)
		})
	})
	if err != nil || fetchErr != nil || h.Gap == recovered {
		t.Fatalf("%s: got the page %v, %v and the recovery %v, %v", channel, h, err, recovered, fetchErr)
	}
	return recovered
}

// TestRulesChangeUnderTraffic verifies that no publication is refused, lost or repeated, and that
// only the channels that have been elsewhere cannot recover.
func TestRulesChangeUnderTraffic(t *testing.T) {
	all, orders, plain :=
		retaining(">", 10_000), retaining("orders.>", 10_000),
		history.Class{Rule: channelrule.Rule{Pattern: "orders.>"}}
	for name, open := range map[string]func(*testing.T) *liveCluster{
		"embedded": func(t *testing.T) *liveCluster { return newLiveCluster(t, 3, "", history.Classes{all}) },
		"external": func(t *testing.T) *liveCluster {
			return newLiveCluster(t, 2, runJetStream(t), history.Classes{all})
		},
		"entry": func(t *testing.T) *liveCluster {
			return newLiveCluster(t, 3, "", history.Classes{all}, tenantOf("acme", 0))
		},
		"tenant": func(t *testing.T) *liveCluster {
			return newLiveCluster(t, 2, runJetStream(t), history.Classes{all}, tenantOf("acme", 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := open(t)
			n := c.nodes[1]
			defer c.flowFromNode("news")()
			defer c.flowFromNode("orders.1")()
			if name != "external" { // without mappings, a backend gets no response while the forwarding node takes over
				backend := natstest.Connect(t, n.URL())
				defer c.flow("raw", func(data []byte) error {
					_, err := backend.Request("hw.pub.acme.raw", data, testkit.Patience)
					return err
				})()
			}
			stayed, moved := n.store(t, "quiet"), n.store(t, "orders.quiet")
			c.apply(c.nodes, orders, historyClass("chat:*"), all)
			retired := n.store(t, "orders.quiet")
			c.apply(c.nodes, plain, retaining(">", 20_000))
			c.apply(c.nodes, all)
			if !n.recovers(t, "quiet", stayed) || n.recovers(t, "orders.quiet", moved) ||
				!n.recovers(t, "orders.quiet", n.store(t, "orders.quiet")) {
				t.Error("want a gap only for the position from before the channel's absence")
			}
			c.apply(c.nodes, orders, all)
			if n.recovers(t, "orders.quiet", retired) {
				t.Error("recovered across the retirement of a stream")
			}
			c.apply(c.nodes, all, orders)
		})
	}
}

// TestOutdatedNodes verifies that neither a node that is catching up nor a leader with an older version
// undoes a change, and that the change outlasts the leader.
func TestOutdatedNodes(t *testing.T) {
	t.Parallel()
	c := newLiveCluster(t, 3, runJetStream(t), nil)
	away, others := c.nodes[0], c.nodes[1:]
	away.isCatchingUp.Store(true)
	c.leader.Store(1)
	c.apply(others, historyClass("a.>"))
	others[0].store(t, "a.1")
	c.leader.Store(0)
	if away.maintainsStreams() {
		t.Error("a node that is catching up maintains the streams")
	}
	away.isCatchingUp.Store(false)
	natstest.Eventually(t, "the older rules count", func() bool {
		return others[0].rules.Check("a.1") == rules.ErrDiffer
	})
	if away.maintainsStreams() {
		t.Error("a node with an older version maintains the streams")
	}
	c.version++
	for _, n := range others {
		n.rules.Set(rules.Rules{Version: c.version, Classes: history.Classes{historyClass("b.>")}})
	}
	closeFabric(t, away.Fabric)
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	natstest.Eventually(t, "the change waits for a leader", func() bool {
		return strings.Contains(others[0].rules.Await(expired).Error(), "leader")
	})
	if faults := others[0].HistoryFaults(); len(faults) > 0 {
		t.Errorf("got the faults %v, want none", faults)
	}
	c.leader.Store(2)
	c.settle(others)
	others[0].store(t, "b.1")
}
