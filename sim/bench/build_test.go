package bench

import (
	"runtime/debug"
	"testing"
)

func TestBuildIsDescribed(t *testing.T) {
	for want, settings := range map[string][]debug.BuildSetting{
		"without cgo, with PGO":                         {{Key: "-pgo", Value: "cpu.pgo"}, {Key: "CGO_ENABLED", Value: "0"}},
		"with cgo, without PGO":                         {{Key: "CGO_ENABLED", Value: "1"}},
		"with cgo, without PGO, with the race detector": {{Key: "-race", Value: "true"}, {Key: "CGO_ENABLED", Value: "1"}},
	} {
		if got := describeSettings(settings); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
