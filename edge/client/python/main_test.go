//go:build slow

package python

import (
	"errors"
	"os"
	"testing"

	"hawser/tests/harness"
)

// room is the SDK's directory, relative to the directory in which the tests run.
var room = harness.FromRoot("edge/client/python")

func TestMain(m *testing.M) {
	os.Setenv("PYTHONDONTWRITEBYTECODE", "1") // bytecode files would invalidate the test cache
	os.Exit(harness.RunTests(m))
}

// watch makes the go test cache depend on the files that Python reads.
func watch(t *testing.T) {
	t.Helper()
	// The test cache has not recorded the directory change in TestMain.
	if err := errors.Join(os.Chdir("."), harness.TouchSources()); err != nil {
		t.Fatal(err)
	}
}
