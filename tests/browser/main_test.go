//go:build slow

package browser

import (
	"os"
	"testing"

	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.RunTests(m))
}
