//go:build slow

package protocols

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) {
	os.Exit(harness.RunTests(m))
}

// requireNode skips the test if Node.js or the npm packages are missing. In CI, it fails the
// test instead.
func requireNode(t *testing.T) {
	t.Helper()
	_, err := exec.LookPath("node")
	if err == nil {
		_, err = os.Stat("js/node_modules")
	}
	if err == nil {
		return
	}
	stop := t.Skipf
	if os.Getenv("HAWSER_REQUIRE_CLIENTS") != "" {
		stop = t.Fatalf
	}
	stop("install Node.js and run npm ci in tests/protocols/js: %v", err)
}

// nodeCommand returns a command that runs Node.js in the js directory. The environ argument
// lists extra variables as NAME=value. The process is killed when ctx ends.
func nodeCommand(ctx context.Context, t *testing.T, environ []string, args ...string) *exec.Cmd {
	t.Helper()
	requireNode(t)
	command := exec.CommandContext(ctx, "node", args...)
	command.Dir, command.Env = "js", append(os.Environ(), environ...)
	harness.Tie(command)
	return command
}

// runNode runs Node.js to completion and returns its output. The test fails if Node.js does.
func runNode(t *testing.T, environ []string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*testkit.Patience)
	defer cancel()
	out, err := nodeCommand(ctx, t, environ, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("node %v: %v\n%s", args, err, out)
	}
	return string(out)
}
