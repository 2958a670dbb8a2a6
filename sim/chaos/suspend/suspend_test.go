package suspend

import (
	"bufio"
	"os/exec"
	"syscall"
	"testing"

	"hawser/tests/testkit"
)

// TestProcess verifies that a continuously writing process produces no output while it is
// suspended and continues after it is resumed.
func TestProcess(t *testing.T) {
	testkit.SkipIfShort(t)
	c := exec.Command("sh", "-c", "while :; do echo $((n += 1)); done")
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = c.Process.Kill()
		_ = c.Wait() // fails because the process was killed
	}()
	lines := bufio.NewReader(out)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	if err := Process(c.Process); err != nil {
		t.Fatal(err)
	}
	if !allThreadsStopped(c.Process.Pid) {
		t.Error("it runs after Process")
	}
	if err := c.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for range 100_000 { // more than the pipe can buffer
		if _, err := lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
}
