//go:build slow

package chaos

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// TestMain runs the tests. When the test binary is started as a child process, it acts as
// `hawser serve`, `hawser sim node` or `hawser sim nats-server` instead.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || strings.HasPrefix(os.Args[1], "-") {
		os.Exit(testkit.Run(m))
	}
	var err error
	switch os.Args[1] {
	case "serve":
		err = testbed.ServeNode(context.Background(), strings.TrimPrefix(os.Args[2], "--config="), "", os.Stderr)
	case "sim":
		err = testbed.ServeNode(context.Background(), os.Args[3], os.Args[4], os.Stderr)
	case "nats-server":
		err = testbed.ServeNATS(os.Args[2], os.Stdin)
	default:
		err = fmt.Errorf("%s: unknown command", os.Args[1])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// programs returns the Programs for a test run.
func programs(t *testing.T) Programs {
	t.Helper()
	own, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Programs{Hawser: own, NATS: []string{own, "nats-server"}}
}
