//go:build slow

package cli

import (
	"bufio"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestPubAndSub verifies that hawser sub prints the message that hawser pub publishes.
func TestPubAndSub(t *testing.T) {
	node := hawser.Start(t, nil, freePorts(t))
	urls := banner(t, node, "WebSocket", "admin")
	get(t, urls[1], http.StatusOK)
	url := "--url=" + strings.TrimSuffix(urls[0], "/ws/demo")

	out, stdout := commandtest.Pipe(t)
	log, stderr := commandtest.Pipe(t)
	exit := make(chan int, 1)
	go func() { // the test waits for this goroutine below
		code := Main(command.Process{
			Args:   []string{"sub", "demo", "chat", "--count=2", url},
			Stdin:  strings.NewReader(""),
			Stdout: stdout,
			Stderr: stderr,
		})
		stdout.Close()
		stderr.Close()
		exit <- code
	}()
	if lines := bufio.NewScanner(log); !lines.Scan() ||
		!strings.Contains(lines.Text(), "subscribed to channel chat in tenant demo") {
		t.Errorf("got %q, want that it has subscribed", lines.Text())
	}
	lines := bufio.NewScanner(out)
	for _, data := range []string{`{"text":"hello"}`, "two words"} {
		if r := run("pub", "demo", "chat", data, url); r.Code != command.ExitOK {
			t.Fatalf("pub: %+v", r)
		}
		if !lines.Scan() || lines.Text() != data {
			t.Errorf("got %q, want %q", lines.Text(), data)
		}
	}
	if code := <-exit; code != command.ExitOK {
		t.Errorf("exit %d, want 0 after two publications", code)
	}
	if r := run("sub", "demo", "chat*x", url); r.Code != command.ExitFailed || !strings.Contains(r.Stderr, "chat*x") {
		t.Errorf("got %+v, want the node's error", r)
	}
	if r := run("pub", "demo", "chat", "{\n \"text\": \"\u009b\u202e\"}", url); r.Code != command.ExitOK {
		t.Fatalf("pub: %+v", r)
	}
	want := "two words\n" + `{"text":"\u009b\u202e"}` + "\n"
	r := run("sub", "demo", "chat", "--history=2", "--count=2", url+"/ws/demo")
	if r.Code != command.ExitOK || r.Stdout != want {
		t.Errorf("got %+v, want the last two publications as text", r)
	}
	if r := run("pub", "demo", "chat", "1", "--event=typed", url); r.Code != command.ExitOK {
		t.Fatalf("pub: %+v", r)
	}
	if r := run("sub", "demo", "chat", "--history=1", "--count=1",
		"--details", url); !regexp.MustCompile(`^20\S+Z\t[1-9]\d*\ttyped\t1\n$`).MatchString(r.Stdout) {
		t.Errorf("got %+v, want the time, sequence number, event name and data", r)
	}
	testSubState(t, urls[0])
	node.Signals <- syscall.SIGTERM
	if code := node.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}
