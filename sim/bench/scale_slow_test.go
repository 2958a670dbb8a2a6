//go:build slow

package bench

import (
	"strings"
	"testing"
)

func TestScaleRefusals(t *testing.T) {
	for want, args := range map[string][]string{
		"--nodes 2":      {"--nodes", "2"},
		"--conns 0":      {"--conns", "0"},
		"--channels 101": {"--channels", "101"},
		"--publish-rate": {"--publish-rate", "NaN"},
		"--duration":     {"--duration", "0s"},
		"--phases":       {"--phases", "soak"},
		"KEY=VALUE":      {"--set", "edge.ping_interval"},
		"--protocol":     {"--protocol", "json"},
	} {
		if _, err := runBench(t, append([]string{"scale"}, args...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error about %s", args, err, want)
		}
	}
}
