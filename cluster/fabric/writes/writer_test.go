package writes

import (
	"testing"
	"time"

	"hawser/cluster/fabric/internal/bus"
)

// TestRestartReusesNoMessageID writes without message IDs through two processes of one node. If the second process
// generated an ID of the first, the stream would confirm the write as a duplicate and discard it.
func TestRestartReusesNoMessageID(t *testing.T) {
	runBench(t, func(t *testing.T, b *bench) {
		for n, process := range []string{"first", "second"} {
			endpoint := &bus.Endpoint{Node: "n1", Process: process, Control: new(bus.Link)}
			cfg := b.cfg
			cfg.IDPrefix = New(Config{Endpoint: endpoint}).repeater.cfg.IDPrefix
			b.repeater = newRepeater(cfg)
			b.store(n)
			advance(time.Second)
		}
		b.expect(t, []int{0, 1}, nil, nil)
	})
}
