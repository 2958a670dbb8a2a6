package manual

import (
	"os"
	"testing"

	"hawser/cluster/acme/acmetest"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) {
	testkit.SkipPackageIfShort()
	os.Exit(harness.RunTests(m, acmetest.Endless))
}
