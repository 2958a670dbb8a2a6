package fabric

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// A liveNode is a fabric whose rules can change. It subscribes to channels as the actors do.
type liveNode struct {
	*Fabric
	*recorder
	isCatchingUp atomic.Bool

	mu        sync.Mutex
	events    map[string][]string // by subscribed channel: payloads and "lost"
	suspended []string
}

func (n *liveNode) record(channel, event string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events[channel] = append(n.events[channel], event)
}

func (n *liveNode) Deliver(_ string, p *clientv1.Publication)    { n.record(p.Channel, string(p.Data)) }
func (n *liveNode) Lost(_, channel string, _ *clientv1.Position) { n.record(channel, "lost") }

func (n *liveNode) eventsOf(channel string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.events[channel])
}

func (n *liveNode) join(channel string) (*clientv1.Position, error) {
	n.mu.Lock()
	n.events[channel] = slices.Clip(n.events[channel])
	n.mu.Unlock()
	return awaitCallback(n.ctx, func(done func(*clientv1.Position, error)) { n.Subscribe("acme", channel, done) })
}

func (n *liveNode) Suspend(selects func(string) bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for channel := range n.events {
		if selects(channel) {
			n.suspended = append(n.suspended, channel)
		}
	}
	return true
}

func (n *liveNode) Resume() bool {
	n.suspended = slices.DeleteFunc(n.suspended, func(channel string) bool { _, err := n.join(channel); return err == nil })
	return len(n.suspended) == 0
}

// A liveCluster has embedded servers unless url is set. Its last node forwards.
type liveCluster struct {
	inside
	url     string
	nodes   []*liveNode
	leader  atomic.Int64 // index in nodes
	version uint64

	hasNoForwarder atomic.Bool
}

func newLiveCluster(t *testing.T, size int, url string, classes history.Classes, registered ...*tenants.Tenant) *liveCluster {
	c := &liveCluster{inside: inside{t: t}, url: url}
	for i := range size {
		n := &liveNode{recorder: newRecorder(), events: map[string][]string{}}
		configure := func(cfg *Config) {
			cfg.NodeID, cfg.URL, cfg.Classes, cfg.Tenants = fmt.Sprint("n", i), url, classes, tenants.NewRegistry(registered...)
			cfg.Subscribers, cfg.IsCatchingUp, cfg.CanaryInterval, cfg.CanaryTimeout = n, n.isCatchingUp.Load, time.Second, testkit.Patience
			cfg.Reconcile, cfg.Forward = func() bool { return c.leader.Load() == int64(i) }, func() bool { return i == size-1 && !c.hasNoForwarder.Load() }
		}
		if c.receiver = n; url == "" && size > 1 {
			n.Fabric = c.open(fmt.Sprint("n", i), configure)
		} else {
			cfg := storedConfig(t)
			configure(&cfg)
			n.Fabric = openFabric(t, cfg, n)
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		eventuallyReady(t, n.Fabric)
		eventuallyStored(t, n.Fabric)
		natstest.Eventually(t, "the nodes know each other", func() bool { return n.countPeers() == size-1 })
	}
	return c
}

func (n *liveNode) countPeers() int {
	n.conflicts.mu.Lock()
	defer n.conflicts.mu.Unlock()
	return len(n.conflicts.peers.Progress)
}

func runJetStream(t *testing.T) string {
	return natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() }).ClientURL()
}

func (c *liveCluster) apply(nodes []*liveNode, classes ...history.Class) {
	c.t.Helper()
	c.version++
	for _, n := range nodes {
		n.SetRules(Rules{Version: c.version, Classes: classes})
	}
	c.settle(nodes)
}

func (c *liveCluster) settle(nodes []*liveNode) {
	c.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*testkit.Patience)
	defer cancel()
	for _, n := range nodes {
		if err := n.AwaitRules(ctx); err != nil {
			c.t.Fatalf("version %d on %s: %v", c.version, n.cfg.NodeID, err)
		}
	}
	c.t.Logf("version %d took %v", c.version, time.Since(began))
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
			} else if err != status.ErrRuleChanging || time.Since(began) < maxHoldTime {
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
		n.Fetch("acme", channel, since, func(_ []*clientv1.Publication, recovered bool, err error) { done(recovered, err) })
	})
	if err != nil || fetchErr != nil || h.Gap == recovered {
		t.Fatalf("%s: got the page %v, %v and the recovery %v, %v", channel, h, err, recovered, fetchErr)
	}
	return recovered
}

func (n *liveNode) store(t *testing.T, channel string) *clientv1.Position {
	t.Helper()
	p, err := awaitCallback(t.Context(), func(done func(*clientv1.Position, error)) {
		n.Publish("acme", "", &clientv1.Publication{Channel: channel}, done)
	})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestRulesChangeUnderTraffic verifies that no publication is refused, lost or repeated, and that
// only the channels that have been elsewhere cannot recover.
func TestRulesChangeUnderTraffic(t *testing.T) {
	testkit.SkipIfShort(t)
	all, orders, plain := retaining(">", 10_000), retaining("orders.>", 10_000), history.Class{Rule: channelrule.Rule{Pattern: "orders.>"}}
	for name, open := range map[string]func(*testing.T) *liveCluster{
		"embedded": func(t *testing.T) *liveCluster { return newLiveCluster(t, 3, "", history.Classes{all}) },
		"external": func(t *testing.T) *liveCluster { return newLiveCluster(t, 2, runJetStream(t), history.Classes{all}) },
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
			if !n.recovers(t, "quiet", stayed) || n.recovers(t, "orders.quiet", moved) || !n.recovers(t, "orders.quiet", n.store(t, "orders.quiet")) {
				t.Error("want a gap only for the position from before the channel's absence")
			}
			if c.apply(c.nodes, orders, all); n.recovers(t, "orders.quiet", retired) {
				t.Error("recovered across the retirement of a stream")
			}
			c.apply(c.nodes, all, orders)
		})
	}
}

// TestOutdatedNodes verifies that neither a node that is catching up nor a leader with an older version
// undoes a change, and that the change outlasts the leader.
func TestOutdatedNodes(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := newLiveCluster(t, 3, runJetStream(t), nil)
	away, others := c.nodes[0], c.nodes[1:]
	away.isCatchingUp.Store(true)
	c.leader.Store(1)
	c.apply(others, historyClass("a.>"))
	others[0].store(t, "a.1")
	if c.leader.Store(0); away.maintainsStreams() {
		t.Error("a node that is catching up maintains the streams")
	}
	away.isCatchingUp.Store(false)
	natstest.Eventually(t, "the older rules count", func() bool { return others[0].checkRoute("a.1") == errRulesDiffer })
	if away.maintainsStreams() {
		t.Error("a node with an older version maintains the streams")
	}
	c.version++
	for _, n := range others {
		n.SetRules(Rules{Version: c.version, Classes: history.Classes{historyClass("b.>")}})
	}
	closeFabric(t, away.Fabric)
	natstest.Eventually(t, "the change waits for a leader", func() bool { return strings.Contains((*others[0].changes.obstacle.Load()).Error(), "leader") })
	if faults := others[0].HistoryFaults(); len(faults) > 0 {
		t.Errorf("got the faults %v, want none", faults)
	}
	c.leader.Store(2)
	c.settle(others)
	others[0].store(t, "b.1")
}

func TestCheckClasses(t *testing.T) {
	t.Parallel()
	c := newLiveCluster(t, 1, "", history.Classes{historyClass("old.>"), historyClass("a.b")})
	c.apply(c.nodes, historyClass("a.b"))
	for want, change := range map[string]func(*history.Class){
		"<nil>":                                func(c *history.Class) { c.HistoryBytes *= 2 },
		"storage type of stream HW_hw_a_b":     func(c *history.Class) { c.Storage = channelrule.InMemory },
		"storage type of stream HW_hw_old_all": func(c *history.Class) { c.Pattern, c.Storage = "old.>", channelrule.InMemory },
		"needs 3 replicas":                     func(c *history.Class) { c.Replicas = 3 },
		"the same stream name":                 func(c *history.Class) { c.Pattern = "a_b" },
		"deletes them: HW_hw_old_all":          func(c *history.Class) { c.HistoryBytes = DefaultMaxStoreBytes },
		"nats.max_memory":                      func(c *history.Class) { c.Pattern, c.Storage, c.HistoryBytes = "m", channelrule.InMemory, 1<<40 },
	} {
		class := historyClass("a.b")
		change(&class)
		if err := c.nodes[0].CheckClasses(t.Context(), history.Classes{class}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestHeldWritesAreBounded(t *testing.T) {
	f := newFabric(testConfig(), newRecorder())
	defer f.closeLog()
	f.SetRules(Rules{Version: 1, Classes: history.Classes{historyClass("a")}})
	var got []string
	for _, tenant := range []string{"flood", "flood", "other"} {
		f.held.add(tenant, f.held.bytes.Capacity/3, func(err *status.Error) { got = append(got, fmt.Sprint(tenant, " ", err == status.ErrRuleChanging)) })
	}
	if len(got) != 1 {
		t.Errorf("got %v, want one refusal", got)
	}
	if f.held.resumeDue(time.Now().Add(maxHoldTime)); !slices.Equal(got, []string{"flood true", "flood true", "other true"}) {
		t.Errorf("got %v, want three refusals", got)
	}
}
