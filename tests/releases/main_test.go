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

// TestReleasesBuild is not parallel, so the compiler has finished before the other tests start nodes.
func TestReleasesBuild(t *testing.T) {
	for _, release := range harness.Releases {
		release.Build(t)
	}
}
