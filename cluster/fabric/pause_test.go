package fabric

import (
	"strings"
	"testing"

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
		cfg.Inherited = f.Export()
		if damage {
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
