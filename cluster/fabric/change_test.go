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

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/rules"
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
	n.suspended = slices.DeleteFunc(n.suspended, func(channel string) bool {
		_, err := n.join(channel)
		return err == nil
	})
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

func newLiveCluster(
	t *testing.T,
	size int,
	url string,
	classes history.Classes,
	registered ...*tenants.Tenant,
) *liveCluster {
	c := &liveCluster{inside: inside{t: t}, url: url}
	for i := range size {
		n := &liveNode{recorder: newRecorder(), events: map[string][]string{}}
		configure := func(cfg *Config) {
			cfg.NodeID = fmt.Sprint("n", i)
			cfg.URL = url
			cfg.Classes = classes
			cfg.Tenants = tenants.NewRegistry(registered...)
			cfg.Subscribers = n
			cfg.IsCatchingUp = n.isCatchingUp.Load
			cfg.CanaryInterval = time.Second
			cfg.CanaryTimeout = testkit.Patience
			cfg.Reconcile = func() bool { return c.leader.Load() == int64(i) }
			cfg.Forward = func() bool { return i == size-1 && !c.hasNoForwarder.Load() }
		}
		c.receiver = n
		if url == "" && size > 1 {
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
		natstest.Eventually(t, "the nodes know each other", func() bool { return n.rules.CountPeers() == size-1 })
	}
	return c
}

func (c *liveCluster) apply(nodes []*liveNode, classes ...history.Class) {
	c.t.Helper()
	c.version++
	for _, n := range nodes {
		n.rules.Set(rules.Rules{Version: c.version, Classes: classes})
	}
	c.settle(nodes)
}

func (c *liveCluster) settle(nodes []*liveNode) {
	c.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*testkit.Patience)
	defer cancel()
	for _, n := range nodes {
		if err := n.rules.Await(ctx); err != nil {
			c.t.Fatalf("version %d on %s: %v", c.version, n.cfg.NodeID, err)
		}
	}
	c.t.Logf("version %d took %v", c.version, time.Since(began))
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

func TestCheckClasses(t *testing.T) {
	t.Parallel()
	c := newLiveCluster(t, 1, "", history.Classes{historyClass("old.>"), historyClass("a.b")})
	c.apply(c.nodes, historyClass("a.b"))
	for want, change := range map[string]func(*history.Class){
		"<nil>":                            func(c *history.Class) { c.HistoryBytes *= 2 },
		"storage type of stream HW_hw_a_b": func(c *history.Class) { c.Storage = channelrule.InMemory },
		"storage type of stream HW_hw_old_all": func(c *history.Class) {
			c.Pattern, c.Storage = "old.>", channelrule.InMemory
		},
		"needs 3 replicas":            func(c *history.Class) { c.Replicas = 3 },
		"the same stream name":        func(c *history.Class) { c.Pattern = "a_b" },
		"deletes them: HW_hw_old_all": func(c *history.Class) { c.HistoryBytes = DefaultMaxStoreBytes },
		"nats.max_memory": func(c *history.Class) {
			c.Pattern, c.Storage, c.HistoryBytes = "m", channelrule.InMemory, 1<<40
		},
	} {
		class := historyClass("a.b")
		change(&class)
		err := c.nodes[0].CheckClasses(t.Context(), history.Classes{class})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
