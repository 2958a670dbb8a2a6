//go:build slow

package fabric

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/peers"
	"hawser/tests/testkit"
)

// TestRepublishingStreamAffectsOnlyItsChannels breaks a connection while a backend has a stream that republishes on
// hw.fire. No node numbers such messages. The stream has never received one.
func TestRepublishingStreamAffectsOnlyItsChannels(t *testing.T) {
	t.Parallel()
	c := &inside{t: t}
	open := func(id, other string) *Fabric {
		return c.open(id, func(cfg *Config) { memberOf(other)(cfg); cfg.Embedded.JetStream = true })
	}
	a, b := open("n1", "n2"), open("n2", "n1")
	eventuallyReady(t, a)
	eventuallyReady(t, b)
	repairsAll := func() bool { return a.live.RepairsAll(testkit.Context(t)) }
	natstest.Eventually(t, "the node has listed the streams", repairsAll)

	api, err := jetstream.New(natstest.Connect(t, b.URL()))
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the stream is created", func() bool {
		_, err := api.CreateStream(t.Context(), jetstream.StreamConfig{
			Name:      "ORDERS",
			Subjects:  []string{"orders.*"},
			MaxBytes:  1 << 20,
			RePublish: &jetstream.RePublish{Source: "orders.*", Destination: "hw.fire.demo.orders.{{wildcard(1)}}"},
		})
		return err == nil
	})
	natstest.Eventually(t, "a pause would use a stand-in", func() bool { return !repairsAll() })

	state := a.peers.State()
	a.live.HandlePeers(state, &peers.State{Losses: state.Losses + 1})
	isAffected := a.live.TakeLosses()
	if isAffected == nil || !isAffected("demo", "orders.eu") || isAffected("demo", "news") ||
		isAffected("acme", "orders.eu") || a.live.TakeDirectLosses() {
		t.Error("want a loss only on the channels that the stream can republish on")
	}
}
