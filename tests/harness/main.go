package harness

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// RunTests implements TestMain and returns the exit code. It normally runs the tests. If
// the harness started this process to act as a NATS server, RunTests runs that server
// instead.
func RunTests(m *testing.M) int {
	if os.Getenv(childEnv) != "" {
		return natsServerMain()
	}
	if os.Getenv(natsFileEnv) != "" {
		return natsFileMain()
	}
	defer removeBuilds()
	return testkit.Run(m)
}
