package bench

import "runtime/debug"

// describeBuild returns Machine.Build, or "" if the binary does not know its settings.
func describeBuild() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	return describeSettings(info.Settings)
}

// describeSettings names the settings that change a node's CPU time. With cgo, a node cannot raise its timer slack.
func describeSettings(settings []debug.BuildSetting) string {
	cgo, pgo, race := "without cgo", ", without PGO", ""
	for _, s := range settings {
		switch {
		case s.Key == "CGO_ENABLED" && s.Value == "1":
			cgo = "with cgo"
		case s.Key == "-pgo" && s.Value != "off":
			pgo = ", with PGO"
		case s.Key == "-race" && s.Value == "true":
			race = ", with the race detector"
		}
	}
	return cgo + pgo + race
}
