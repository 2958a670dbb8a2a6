package python

import (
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
