package harness

import (
	"fmt"
	"os"
	"testing"

	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// RunTests implements TestMain and returns the exit code. It normally runs the tests. If
// the harness started this process to act as a NATS server, RunTests runs that server
// instead. The "endless" arguments are passed to testkit.Run.
func RunTests(m *testing.M, endless ...string) int {
	if len(os.Args) == 3 && os.Args[1] == natsArgument {
		return reportError(testbed.ServeNATS(os.Args[2], os.Stdin))
	}
	if file := os.Getenv(natsFileEnv); file != "" {
		return reportError(testbed.ServeNATSFile(file))
	}
	defer removeBuilds()
	return testkit.Run(m, endless...)
}

// reportError prints err unless it is nil, and returns the exit code for it.
func reportError(err error) int {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
