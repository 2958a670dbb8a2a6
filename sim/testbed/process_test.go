//go:build slow

package testbed

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestPause verifies that a continuously writing process produces no output while it is
// suspended and continues after it is resumed.
func TestPause(t *testing.T) {
	c := exec.Command("sh", "-c", "while :; do echo $((n += 1)); done")
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p, err := Start(c, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	lines := bufio.NewReader(out)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	if err := p.Pause(); err != nil {
		t.Fatal(err)
	}
	if !allThreadsStopped(p.Pid()) {
		t.Error("the process is still running after Pause")
	}
	if err := p.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for range 100_000 { // more than the pipe can buffer
		if _, err := lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
}

func TestExit(t *testing.T) {
	log := NewTail(nil)
	p, err := Start(exec.Command("sh", "-c", "echo broken >&2; exit 3"), log)
	if err != nil {
		t.Fatal(err)
	}
	if code := p.Code(); code != 3 || p.Running() || p.Wait() == nil || !strings.Contains(log.String(), "broken") {
		t.Errorf("got exit code %d and the log %q, want 3 and the reason", code, log)
	}
	p.Kill()
	if _, err := Start(exec.Command(filepath.Join(t.TempDir(), "none")), log); err == nil {
		t.Error("a missing program was started")
	}
}

func TestAwaitAddresses(t *testing.T) {
	start := func(script string) *Node {
		n := &Node{ID: "script", Launch: Program("sh"), Args: []string{"-c", script}}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		return n
	}
	n := start(`echo '{"edge":"e","admin":"a","nats":"n"}'; echo '{"component":"edge"}'`)
	<-n.Process().Exited()
	err := n.AwaitAddresses(t.Context())
	if got, want := (Addresses{n.Edge, n.Admin, n.NATS}), (Addresses{"e", "a", "n"}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	err = start("echo broken >&2; exit 3").AwaitAddresses(t.Context())
	if err == nil || !strings.Contains(err.Error(), "code 3\nbroken") {
		t.Errorf("after an exit: got %v, want the exit code and the log", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := start("read line").AwaitAddresses(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("without output: got %v, want %v", err, context.Canceled)
	}
}

func TestDisk(t *testing.T) {
	probe := exec.Command("unshare", "--user", "--map-root-user", "--mount", "mount",
		"-t", "tmpfs", "none", t.TempDir())
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("this machine cannot mount a file system in a user namespace: %v: %s", err, out)
	}
	d, err := NewDisk(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	write := func() error { return os.WriteFile(filepath.Join(d.Path, "file"), make([]byte, 1<<16), 0o600) }
	if err := d.Fill(t.Context(), write); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a write to the full disk returned %v, want ENOSPC", err)
	}
	if err := write(); err != nil {
		t.Errorf("after Fill: %v", err)
	}
}
