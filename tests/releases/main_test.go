//go:build slow

package releases

import (
	"os"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// sample matches no test. The earlier releases are not built for a sampled run.
const sample = "^$"

func TestMain(m *testing.M) {
	testkit.RaiseParallelism()
	testkit.SampleTests(sample)
	os.Exit(harness.RunTests(m))
}
