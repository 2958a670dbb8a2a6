package bench

import (
	"encoding/json"
	"slices"
	"testing"

	"hawser/proto/support/bytesize"
	"hawser/sim/testbed"
)

// TestFillingSpreadsTheChannels verifies that each tenth of the stream holds the ends of a tenth of the channels, and that
// consecutive subscriptions rarely need the same tenth.
func TestFillingSpreadsTheChannels(t *testing.T) {
	channels := populationPlan{Clients: 1000, Channels: 2}.historyChannels()
	for _, size := range []bytesize.Size{1, bytesize.MiB, 32 * bytesize.MiB} {
		f := newFilling(size, 128, slices.Clone(channels))
		tenthOf, messages, written := map[string]int{}, map[string]int{}, bytesize.Size(0)
		for batch := range f.batches() {
			before := written
			for _, r := range batch {
				tenthOf[r.Channel] = int(10 * written / f.size())
				messages[r.Channel]++
				written += bytesize.Size(len(r.Data))
				if messages[r.Channel] > f.retained() || len(r.Data) != 128 {
					t.Fatalf("%v: %s has more than %d messages, or one of %d bytes", size, r.Channel, f.retained(), len(r.Data))
				}
			}
			if len(batch) > apiBatch || written-before > bytesize.MiB {
				t.Fatalf("%v: a batch has %d messages and %d bytes", size, len(batch), written-before)
			}
		}
		if written != f.size() || written < size {
			t.Errorf("%v: got %d bytes, want the planned %d", size, written, f.size())
		}
		counts, neighbors := make([]int, 10), 0
		for i, channel := range channels {
			if messages[channel] == 0 || len(messages) != len(channels) {
				t.Fatalf("%v: %s has no message, or %d channels have some", size, channel, len(messages))
			}
			counts[tenthOf[channel]]++
			if i > 0 && tenthOf[channel] == tenthOf[channels[i-1]] {
				neighbors++
			}
		}
		if slices.Min(counts) < 280 || neighbors > 400 {
			t.Errorf("%v: got %v channels per tenth and %d neighbors, want about 300 each", size, counts, neighbors)
		}
	}
	if b := randomJSON(128); !json.Valid(b) {
		t.Errorf("the payload %s is not JSON", b)
	}
}

func TestReadsAreCountedThroughRestartsAndUpgrades(t *testing.T) {
	var m readMeter
	for _, c := range []struct {
		name                    string
		pid                     int
		upgrades, counter, want float64
	}{
		{"first sample", 1, 0, 10, 10},
		{"growth", 1, 0, 15, 5},
		{"restart", 2, 0, 20, 20},
		{"upgrade", 2, 1, 30, 30},
		{"rest", 2, 1, 30, 0},
	} {
		m.record(c.pid, testbed.Metrics{
			`hawser_node_upgrades_total{outcome="done"}`: c.upgrades,
			"hawser_fabric_history_checks_total":         c.counter,
			"hawser_fabric_stream_read_errors_total":     2 * c.counter,
		})
		if got, want := m.take(), (readCounts{c.want, 2 * c.want}); got != want {
			t.Errorf("%s: got %v, want %v", c.name, got, want)
		}
	}
}
