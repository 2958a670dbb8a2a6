//go:build slow

package detector

import (
	"testing"

	"hawser/tests/testkit"
)

// skipLong skips a long scenario if the test cases are being sampled for the race detector
// (see testkit.Sampled). The short scenarios exercise the same loops.
func skipLong(t *testing.T) {
	t.Helper()
	if testkit.Sampled() {
		t.Skip("many minutes of a cluster")
	}
}
