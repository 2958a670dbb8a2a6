package node

import (
	"runtime/debug"
	"strings"

	"hawser/edge/client/js"
)

// modulePath is the module path in go.mod.
const modulePath = "hawser"

// Version returns the version of hawser in this binary, such as "v0.4.0". If the binary was built from
// a known commit that does not have the release's tag, that commit follows after a plus sign.
func Version() string {
	release := "v" + js.Version() // the embedded SDK has the number of the release
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return release
	}
	return versionIn(info, release)
}

// versionIn adds the commit from the build information to release. The main module may be hawser
// itself or a program that depends on hawser. Such a program may use a replace directive,
// and must do so if hawser's module path does not include a host name.
func versionIn(info *debug.BuildInfo, release string) string {
	var version string
	for _, module := range append([]*debug.Module{&info.Main}, info.Deps...) {
		switch {
		case module.Path != modulePath:
		case module.Replace != nil:
			version = module.Replace.Version
		default:
			version = module.Version
		}
	}
	var marks []string
	version, isDirty := strings.CutSuffix(version, "+dirty")
	if i := strings.LastIndexByte(version, '-'); i >= 0 && version != release { // a pseudo-version ends with the commit
		marks = append(marks, version[i+1:])
	}
	if isDirty {
		marks = append(marks, "dirty")
	}
	return strings.TrimSuffix(release+"+"+strings.Join(marks, "."), "+")
}
