//go:build slow

package core

import (
	"os"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// sample matches the tests that a sampled run with the race detector is limited to.
const sample = "^TestChangingRoles$"

func TestMain(m *testing.M) {
	testkit.SampleTests(sample)
	os.Exit(harness.RunTests(m))
}
