package harness

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// RunTests implements TestMain and returns the exit code. It normally runs the tests. In a
// child process, it runs a NATS server instead.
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
