package fabric

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/proto/support/channelrule"
)

// TestMemoryStreamIsCarried verifies that a stream with memory storage keeps its messages and
// its epoch through several handovers, and that it gets a new epoch if it cannot be restored.
func TestMemoryStreamIsCarried(t *testing.T) {
	cfg, s := storedConfig(t), newStory(t)
	cfg.Classes[0].Storage, cfg.Token = channelrule.InMemory, "secret"
	f := openFabric(t, cfg, s)
	eventuallyStored(t, f)
	start := follow(t, f, s, "h.room")
	handOver := func(damage bool) {
		f.ExportOnClose(true)
		closeFabric(t, f)
		if cfg.Inherited = f.Export(); damage {
			cfg.Inherited.Streams[0].Snapshot = []byte("damaged")
		}
		f = openFabric(t, cfg, newRecorder())
		eventuallyStored(t, f)
	}
	handOver(false) // the stream is empty
	for round := range 3 {
		say(t, f, "h.room", numbers(10*round+1, 10*round+10)...)
		say(t, f, "h.other", strings.Repeat("x", 300<<10))
		handOver(false)
		wantFetch(t, catchUp(t, f, "h.room", start), numbers(1, 10*round+10)...)
	}
	handOver(true)
	if got := catchUp(t, f, "h.room", start); got.recovered || got.err != nil {
		t.Errorf("after the stream was lost: got %+v, want a gap", got)
	}
}

// TestStepDown verifies that a clustered server gives up all of its leader roles, and that it
// refuses to pause while it has the only copy of a memory stream.
func TestStepDown(t *testing.T) {
	skipShort(t)
	t.Parallel()
	c, nodes := &inside{t: t}, map[string]*Fabric{}
	for i := range 3 {
		id := fmt.Sprint("n", i+1)
		nodes[id] = c.open(id, func(cfg *Config) {
			single := historyClass("m.>")
			single.Storage, single.Replicas = channelrule.InMemory, 1
			cfg.Classes = history.Classes{historyClass("h.>"), single}
		})
	}
	f := nodes["n3"]
	eventuallyReady(t, f)
	awaitCopies(t, f, 3)
	eventuallyStored(t, f)
	refusals := 0
	for id, n := range nodes {
		if n.CheckPause() != nil {
			refusals++
		}
		// The server can win the election that it has caused, so an attempt needs a time limit.
		if !pollFor(time.Minute, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			return n.StepDown(ctx) == nil
		}) {
			t.Fatalf("%s did not step down", id)
		}
		leader := n.server().Group(nil).Leader
		// The followers can know the new leader before that leader is ready to respond to requests.
		var p embedded.Placement
		var err error
		pollFor(time.Minute, func() bool {
			p, err = f.Placement(t.Context(), "HW_hw_h_all")
			return err == nil
		})
		if err != nil || p.Leader == id || leader == id {
			t.Errorf("after %s stepped down: JetStream is led by %s and the stream by %s, %v", id, leader, p.Leader, err)
		}
	}
	if refusals != 1 {
		t.Errorf("%d nodes refuse to pause, want only the node with the memory stream", refusals)
	}
}
