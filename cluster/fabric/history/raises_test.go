package history

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestRaisesAreRecorded(t *testing.T) {
	cfg := jetstream.StreamConfig{MaxMsgsPerSubject: 100, MaxAge: time.Hour, MaxBytes: 1000}
	for i, step := range []struct {
		change func(*jetstream.StreamConfig)
		want   []raise
	}{
		{func(c *jetstream.StreamConfig) { c.MaxBytes = 500 }, nil},
		{func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = 200 }, []raise{{0, 100, 1, 10}}},
		{func(c *jetstream.StreamConfig) { c.MaxAge = 0 }, []raise{{0, 100, 1, 10}, {0, 200, 2, 20}}},
		{func(c *jetstream.StreamConfig) { c.MaxBytes = 600 }, []raise{{0, 100, 1, 10}, {0, 200, 3, 30}}},
		{func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = 50 }, []raise{{0, 100, 1, 10}, {0, 200, 3, 30}}},
		{func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = 60 }, []raise{{0, 50, 5, 50}}},
	} {
		want := cfg
		step.change(&want)
		cfg = withRaise(cfg, want, jetstream.StreamState{FirstSeq: uint64(i), LastSeq: uint64(10 * i)})
		if got := parseRaises(cfg); !slices.EqualFunc(got, step.want, func(a, b raise) bool { a.at = 0; return a == b }) {
			t.Fatalf("step %d: got %v, want %v", i, got, step.want)
		}
	}
}
