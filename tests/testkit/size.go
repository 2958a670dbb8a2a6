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

// Sampled reports whether a test with many similar cases should run only some of them. It
// returns true if the -short flag is given or HAWSER_TEST_SAMPLE is set. CI sets that
// variable when it runs the race detector, because an earlier step has already run all
// cases.
func Sampled() bool { return testing.Short() || os.Getenv("HAWSER_TEST_SAMPLE") != "" }

// SkipPackageIfShort exits the test binary successfully under -short. Call it first in the
// TestMain of a package whose tests need other processes.
func SkipPackageIfShort() {
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped by -short: the tests in this package need other processes")
		os.Exit(0)
	}
}
