package harness

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// RunTests implements TestMain and returns the exit code. It runs the tests or, in a child
// process, a NATS server.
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
