//go:build slow

package tenants

import (
	"os"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// sample matches the tests that a sampled run with the race detector is limited to. The other
// tests run several nodes under traffic, which costs minutes of CPU time with the detector.
const sample = "^(TestCredentials)$"

func TestMain(m *testing.M) {
	testkit.SampleTests(sample)
	os.Exit(harness.RunTests(m))
}
