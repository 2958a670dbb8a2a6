package serve

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

func TestCoreDumpsAreDisabled(t *testing.T) {
	const filter = "/proc/self/coredump_filter"
	if err := os.WriteFile(filter, []byte("0x33"), 0); err != nil { // the kernel's default
		t.Skip(err)
	}
	s, environ := listenNotify(t)
	r := start(t, []string{environ}, "serve", anonymous)
	close(r.node.started)
	s.want(t, "READY=1")
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_CORE, &limit); err != nil || limit.Max != 0 {
		t.Errorf("got the limit %+v and %v, want 0", limit, err)
	}
	if mask, err := os.ReadFile(filter); err != nil || strings.TrimSpace(string(mask)) != "00000000" {
		t.Errorf("got the mask %q and %v, want 0", mask, err)
	}
	r.Signals <- syscall.SIGTERM
	r.node.drained <- nil
	r.Wait()
}

func TestStartThatReadsExtendsTimeout(t *testing.T) {
	if _, err := os.Stat("/proc/self/io"); err != nil {
		t.Skip(err)
	}
	if _, err := os.ReadFile(os.Args[0]); err != nil { // stands in for the streams
		t.Fatal(err)
	}
	s, environ := listenNotify(t)
	r := start(t, []string{environ}, "serve", anonymous)
	s.want(t, "EXTEND_TIMEOUT_USEC=90000000\nSTATUS=Starting: read ")
	close(r.node.started)
	s.want(t, "READY=1")
	r.Signals <- syscall.SIGTERM
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}
