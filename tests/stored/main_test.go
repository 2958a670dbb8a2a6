//go:build slow

package stored

import (
	"os"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) {
	testkit.RaiseParallelism()
	os.Exit(harness.RunTests(m))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
