package simulate

import (
	"slices"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// tiny holds the arguments for a fleet that is small enough to simulate quickly.
var tiny = []string{
	"sim", "fleet", "--conns", "2k", "--nodes", "4", "--days", "0.1", "--clients", "lab",
	"--crash-mtbf", "2h", "--seed", "1",
}

// TestSimFleet_Usage verifies that invalid flags are reported before anything runs.
func TestSimFleet_Usage(t *testing.T) {
	for want, args := range map[string][]string{
		"must be on or off":               {"--moves", "maybe"},
		"did you mean \"mobile\"?":        {"--clients", "mobil"},
		"must be between 1 and 2000":      {"--nodes", "0"},
		"must be at most 396000":          {"--conns", "1M"},
		"set it to at least 18":           {"--conns", "100k", "--clients", "web", "--accept-rate", "1"},
		"must be one of html, json, text": {"-o", "pdf"},
		"50000, 50k or 1.27M":             {"--conns", "many"},
		"12h, 30d or 32w":                 {"--crash-mtbf", "3y"},
		"cannot_move is 2":                {"--cannot-move", "2"},
		"UpgradeCrashShare is -1":         {"--upgrade-crash-share", "-1"},
		"no such file":                    {"--weights", "nowhere"},
		"did you mean --deploys-per-day?": {"--deploy-per-day", "1"},
	} {
		got := run(append(tiny, args...)...)
		if got.Code != command.ExitUsage || !strings.Contains(got.Stderr, want) || got.Stdout != "" {
			t.Errorf("%v: exit %d, %q: want %q", args, got.Code, got.Stderr, want)
		}
	}
}

func TestReadWeights(t *testing.T) {
	commandtest.TextForms(t, "100\n# small\n50\n", func(t *testing.T, path string) {
		if got, err := readWeights(path); !slices.Equal(got, []uint32{100, 50}) || err != nil {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
