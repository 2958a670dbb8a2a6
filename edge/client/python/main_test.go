package python

import (
	"fmt"
	"os"
	"testing"

	"hawser/tests/harness"
)

// room is the SDK's directory, relative to the directory in which the tests run.
var room = harness.FromRoot("edge/client/python")

// TestMain changes to the tests directory, because the harness locates the sources relative
// to it. The harness also runs this binary as a NATS server, and those processes already
// start in that directory.
func TestMain(m *testing.M) {
	os.Setenv("PYTHONDONTWRITEBYTECODE", "1") // bytecode files would invalidate the test cache
	if _, err := os.Stat("pyproject.toml"); err == nil {
		if err := os.Chdir("../../../tests"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	os.Exit(harness.RunTests(m))
}
