package browser

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

func TestMain(m *testing.M) {
	testkit.SkipPackageIfShort()
	os.Exit(testkit.Run(m))
}
