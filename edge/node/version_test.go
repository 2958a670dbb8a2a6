package node

import (
	"runtime/debug"
	"testing"
)

func TestVersion(t *testing.T) {
	revision := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef0123"}}
	repository := &debug.Module{Path: "git.example.org/team/hawser.git", Version: "v0.2.0"}
	const none = "v0.0.0-00010101000000-000000000000" // the version that go get writes for a replaced module
	for name, test := range map[string]struct {
		info debug.BuildInfo
		want string
	}{
		"a tag":    {debug.BuildInfo{Main: debug.Module{Path: "hawser", Version: "v0.1.0"}, Settings: revision}, "v0.1.0"},
		"a commit": {debug.BuildInfo{Main: debug.Module{Path: "hawser", Version: "(devel)"}, Settings: revision}, "0123456789ab"},
		"no stamp": {debug.BuildInfo{Main: debug.Module{Path: "hawser"}}, "devel"},
		"go tool":  {debug.BuildInfo{Main: debug.Module{Path: "hawser", Version: none, Replace: repository}}, "v0.2.0"},
		"inside another program": {debug.BuildInfo{Main: debug.Module{Path: "example.org/app", Version: "v9.0.0"}, Settings: revision,
			Deps: []*debug.Module{{Path: "example.org/x", Version: "v1.0.0"}, {Path: "hawser", Version: none, Replace: repository}}}, "v0.2.0"},
		"a directory": {debug.BuildInfo{Main: debug.Module{Path: "example.org/app"}, Settings: revision,
			Deps: []*debug.Module{{Path: "hawser", Version: none, Replace: &debug.Module{Path: "../hawser"}}}}, "devel"},
		"no module": {debug.BuildInfo{Main: debug.Module{Path: "example.org/app", Version: "v9.0.0"}, Settings: revision}, "devel"},
	} {
		if got := versionIn(&test.info); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
