package testkit

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// SkipIfShort skips the test under -short. Call it in each test that starts a process or
// takes more than about a second, so that go test -short ./... stays quick.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped by -short: the test is slow or starts a process")
	}
}

// ReducedAttr is the test attribute that marks a test as having run only a sample of its cases.
// CI runs such a test again without the race detector. See hawser/tests/results.
const ReducedAttr = "reduced"

// Sampled reports whether a test with many similar cases should run only some of them. It
// returns true if the -short flag is given or HAWSER_TEST_SAMPLE is set. CI sets that
// variable when it runs the race detector, and runs the test in full in a later step.
func Sampled(t testing.TB) bool { return reducedIf(t, sampling()) }

// Race reports whether the race detector is enabled, for a test that does less in that case.
// CI runs the test in full in a later step.
func Race(t testing.TB) bool { return reducedIf(t, RaceEnabled) }

func reducedIf(t testing.TB, reduced bool) bool {
	if reduced {
		t.Attr(ReducedAttr, "true")
	}
	return reduced
}

func sampling() bool { return testing.Short() || os.Getenv("HAWSER_TEST_SAMPLE") != "" }

// SampleTests limits a sampled run with the race detector to the tests that match pattern,
// unless the -run flag is given. Call it from TestMain.
func SampleTests(pattern string) {
	flag.Parse()
	if run := flag.Lookup("test.run").Value; RaceEnabled && sampling() && run.String() == "" {
		_ = run.Set(pattern) // a string flag accepts any value
	}
}

// SkipPackageIfShort exits the test binary successfully under -short. Call it first in the
// TestMain of a package whose tests need other processes.
func SkipPackageIfShort() {
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped by -short: the tests in this package need other processes")
		os.Exit(0)
	}
}
