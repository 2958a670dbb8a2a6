//go:build slow

package simulator

import (
	"os"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// sample matches no test. These clusters cost minutes of CPU time with the race detector.
const sample = "^$"

func TestMain(m *testing.M) {
	testkit.RaiseParallelism()
	testkit.SampleTests(sample)
	os.Exit(harness.RunTests(m))
}
