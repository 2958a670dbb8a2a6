//go:build slow

package manual

import (
	"os"
	"testing"

	"hawser/cluster/acme/acmetest"
	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.RunTests(m, acmetest.Endless))
}
