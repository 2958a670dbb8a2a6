package testkit

import (
	"flag"
	"testing"
)

// Sampled reports whether a test with many similar cases should run only some of them. The
// plain tier always runs a sample. The slow tier runs all cases unless the -short flag is
// given, as CI does together with the race detector.
func Sampled() bool { return !slowTier || testing.Short() }

// SampleTests limits a sampled run with the race detector to the tests that match pattern,
// unless the -run flag is given. Call it from TestMain.
func SampleTests(pattern string) {
	flag.Parse()
	if run := flag.Lookup("test.run").Value; RaceEnabled && Sampled() && run.String() == "" {
		_ = run.Set(pattern) // a string flag accepts any value
	}
}
