//go:build slow

package bench

import (
	"slices"
	"strings"
	"testing"
)

// TestDialects runs real servers, so it also checks the benchmark's clients against the translators.
func TestDialects(t *testing.T) {
	startsMany(t)
	t.Parallel()
	for _, c := range []struct {
		args, targets []string
	}{
		{[]string{"fanout", "--dialects", "centrifugo,pusher", "--channels", "2", "--nats", ""},
			[]string{"hawser", "hawser/centrifugo", "hawser/pusher"}},
		{[]string{"fanout", "--dialects", "centrifugo", "--channels", "2", "--protocol", "json"},
			[]string{"hawser", "hawser/centrifugo"}},
	} {
		r, err := runBench(t, append(c.args, "--spawn", "--conns", "10", "--duration", "20ms", "--bursts", "4")...)
		if err != nil {
			t.Fatalf("%v: %v", c.args, err)
		}
		var targets []string
		for _, run := range r.Runs {
			targets = append(targets, run.Target)
			wantValue(t, run, "deliveries_count", above)
			for _, name := range []string{"lost_count", "duplicated_count", "reordered_count", "failed_count"} {
				wantValue(t, run, name, zero)
			}
		}
		if !slices.Equal(targets, c.targets) {
			t.Errorf("%v: got results for %v, want %v", c.args, targets, c.targets)
		}
	}
}

func TestDialectsRefusals(t *testing.T) {
	for want, args := range map[string][]string{
		"requires --spawn": {"--dialects", "pusher"},
		`"ably"`:           {"--spawn", "--dialects", "ably"},
		"at most once":     {"--spawn", "--dialects", "pusher,pusher"},
	} {
		_, err := runBench(t, append([]string{"idle"}, args...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error that contains %s", args, err, want)
		}
	}
}
