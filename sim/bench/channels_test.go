//go:build slow

package bench

import (
	"strings"
	"testing"
)

func TestHistoryAndPrivateChannels(t *testing.T) {
	t.Parallel()
	r, err := runBench(t, "echo", "--spawn", "--history", "memory", "--channels", "3", "--conns", "5",
		"--duration", "1s", "--rate", "10")
	if err != nil {
		t.Fatal(err)
	}
	wantValue(t, r.Runs[0], "echoes_per_second", above)
	wantValue(t, r.Runs[0], "failed_count", zero)
}

func TestInvalidChannelFlags(t *testing.T) {
	for want, flags := range map[string][]string{
		"between 0 and 100":          {"--channels", "101"},
		"file or memory":             {"--spawn", "--history", "disk"},
		"--history requires --spawn": {"--history", "file"},
		"cannot be used with":        {"--spawn", "--channels", "1", "--compare", "bare-gws"},
	} {
		_, err := runBench(t, append([]string{"idle"}, flags...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error that contains %q", flags, err, want)
		}
	}
}
