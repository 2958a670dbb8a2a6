//go:build slow

package overload

import (
	"os"
	"testing"

	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == throttleArgument {
		os.Exit(runThrottle(os.Args[2]))
	}
	os.Exit(harness.RunTests(m))
}
