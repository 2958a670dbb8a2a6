package node

import (
	"runtime/debug"
	"testing"
)

func TestVersion(t *testing.T) {
	const commit = "v0.3.1-0.20261229000000-0123456789ab"
	const none = "v0.0.0-00010101000000-000000000000" // the version that go get writes for a replaced module
	app := debug.Module{Path: "example.org/app", Version: "v0.0.0-20260101000000-ffffffffffff"}
	replaced := func(version string) *debug.Module {
		return &debug.Module{Path: modulePath, Version: none, Replace: &debug.Module{Path: "git.example.org/hawser.git", Version: version}}
	}
	for name, test := range map[string]struct {
		info debug.BuildInfo
		want string
	}{
		"a tag":                  {debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: "v0.4.0"}}, "v0.4.0"},
		"a commit":               {debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: commit}}, "v0.4.0+0123456789ab"},
		"local changes":          {debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: commit + "+dirty"}}, "v0.4.0+0123456789ab.dirty"},
		"go run":                 {debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: "(devel)"}}, "v0.4.0"},
		"go tool":                {debug.BuildInfo{Main: *replaced("v0.4.0")}, "v0.4.0"},
		"inside another program": {debug.BuildInfo{Main: app, Deps: []*debug.Module{replaced(commit)}}, "v0.4.0+0123456789ab"},
		"a directory":            {debug.BuildInfo{Main: app, Deps: []*debug.Module{replaced("")}}, "v0.4.0"},
		"no module":              {debug.BuildInfo{Main: app}, "v0.4.0"},
	} {
		if got := versionIn(&test.info, "v0.4.0"); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
