//go:build slow

package outbox

import (
	"os"
	"testing"

	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.RunTests(m))
}
