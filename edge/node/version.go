package node

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// modulePath is the module path in go.mod.
const modulePath = "hawser"

// Version returns the version of hawser in this binary. This is the module version or,
// failing that, the commit that the binary was built from. If neither is known, Version
// returns "devel".
func Version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "devel"
	}
	return versionIn(info)
}

// versionIn extracts hawser's version from build information. The main module may be hawser
// itself or a program that depends on hawser. Such a program must use a replace directive,
// because hawser's module path does not include a host name. In that case, the version of
// the replacement module is returned.
func versionIn(info *debug.BuildInfo) string {
	module := &info.Main
	for _, dep := range info.Deps {
		if dep.Path == modulePath {
			module = dep
		}
	}
	if module.Replace != nil {
		return cmp.Or(module.Replace.Version, "devel") // a local directory has no version
	}
	if module.Path == modulePath && strings.HasPrefix(module.Version, "v") {
		return module.Version
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && module.Path == modulePath && len(s.Value) >= 12 {
			return s.Value[:12]
		}
	}
	return "devel"
}
