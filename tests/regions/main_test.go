//go:build slow

package regions

import (
	"os"
	"testing"

	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.RunTests(m))
}
