package integration

import (
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

// publishDirectly publishes as a backend on the node's own server, and waits until the node has the message.
func publishDirectly(t *testing.T, f *fabric.Fabric, subject string) {
	t.Helper()
	if err := natstest.Connect(t, f.URL()).Publish(subject, nil); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "the backend's message", fabrictest.Received(f))
}

func wantLossOfTenant(t *testing.T, f *fabric.Fabric, tenant string) {
	t.Helper()
	if isAffected := f.Live().TakeLosses(); isAffected == nil || !isAffected(tenant, "any") ||
		isAffected("other", "any") {
		t.Errorf("want a loss on all channels of %s, and on no others", tenant)
	}
}

func TestReconnectWithoutDirectBackendsIsNoLoss(t *testing.T) {
	t.Parallel()
	a, b := fabrictest.ExternalPair(t)
	fabrictest.Subscribe(t, a, "demo", "news")
	if err := fabrictest.Publish(b, "demo", "news", nil); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "the publication", fabrictest.Received(a))
	fabrictest.BreakLane(t, a)
	if a.Live().TakeLosses() != nil || a.Live().TakeDirectLosses() {
		t.Error("got a loss, want none")
	}
}

// TestReconnectIsALossForDirectBackends breaks the NATS connection of a node that has not seen the
// backend's messages itself.
func TestReconnectIsALossForDirectBackends(t *testing.T) {
	t.Parallel()
	a, b := fabrictest.ExternalPair(t)
	fabrictest.Subscribe(t, b, "demo", "news")
	publishDirectly(t, b, "hw.fire.demo.news")
	natstest.Eventually(t, "the other node knows of the backend", a.Live().HasUnnumbered)
	fabrictest.BreakLane(t, a)
	wantLossOfTenant(t, a, "demo")
	if a.Live().TakeDirectLosses() {
		t.Error("got a loss of direct messages, which the backend has never sent")
	}
}

func TestDirectMessagesOfBackendsAffectNoChannel(t *testing.T) {
	t.Parallel()
	a, _ := fabrictest.ExternalPair(t)
	publishDirectly(t, a, "hw.user.demo.ann")
	fabrictest.BreakLane(t, a)
	if a.Live().TakeLosses() != nil || !a.Live().TakeDirectLosses() {
		t.Error("want a loss of direct messages only")
	}
}

// TestSourceFoundAfterAReconnectIsALoss covers a backend whose first messages fall into the reconnect.
func TestSourceFoundAfterAReconnectIsALoss(t *testing.T) {
	t.Parallel()
	a, _ := fabrictest.ExternalPair(t)
	fabrictest.Subscribe(t, a, "demo", "news")
	fabrictest.BreakLane(t, a)
	publishDirectly(t, a, "hw.fire.demo.news")
	wantLossOfTenant(t, a, "demo")
}

// TestSourcesOutlastTheNodes restarts the only node, and then adds one that has no file.
func TestSourcesOutlastTheNodes(t *testing.T) {
	t.Parallel()
	cfg := fabrictest.ExternalConfig(natstest.RunServer(t, -1, nil).ClientURL())
	cfg.SourcesFile = filepath.Join(t.TempDir(), "sources.json")
	first := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	fabrictest.EventuallyReady(t, first)
	fabrictest.Subscribe(t, first, "demo", "news")
	publishDirectly(t, first, "hw.fire.demo.news")
	fabrictest.Close(t, first)

	restarted := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	fabrictest.EventuallyReady(t, restarted)
	fabrictest.BreakLane(t, restarted)
	wantLossOfTenant(t, restarted, "demo")

	cfg.NodeID, cfg.SourcesFile = "n2", ""
	added := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	natstest.Eventually(t, "the new node knows of the backend", added.Live().HasUnnumbered)
}

// TestQuietStreamOnExternalNATSIsASource creates a republishing stream that never sends a message.
func TestQuietStreamOnExternalNATSIsASource(t *testing.T) {
	t.Parallel()
	s := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() })
	f := fabrictest.Open(t, fabrictest.ExternalConfig(s.ClientURL()), fabrictest.NewRecorder())
	fabrictest.EventuallyReady(t, f)
	api, err := jetstream.New(natstest.Connect(t, s.ClientURL()))
	if err == nil {
		_, err = api.CreateStream(testkit.Context(t), jetstream.StreamConfig{
			Name:      "ORDERS",
			Subjects:  []string{"orders"},
			RePublish: &jetstream.RePublish{Source: "orders", Destination: "hw.fire.demo.orders"},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	fabrictest.BreakLane(t, f)
	natstest.Eventually(t, "the node has found the stream", f.Live().HasUnnumbered)
	fabrictest.BreakLane(t, f)
	isAffected := f.Live().TakeLosses()
	if isAffected == nil || !isAffected("demo", "orders") || isAffected("demo", "news") {
		t.Error("want a loss on the stream's channel only")
	}
}
