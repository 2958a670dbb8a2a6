package simulate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"hawser/sim/check"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// errHung is the cancellation cause for a child process that has not produced a result in
// time.
var errHung = errors.New("timed out waiting for a result")

// spawn runs the given program with args and waits for it to exit. If program is empty,
// spawn runs the current executable. It writes the input bytes to the child's standard
// input. That pipe is closed when the "done" channel is closed or ctx is canceled. A hung
// child is sent SIGQUIT, so that it prints its goroutine stacks.
func spawn(ctx context.Context, program string, environ, args []string, input []byte, done <-chan struct{}, stdout, stderr io.Writer) error {
	if program == "" {
		own, err := os.Executable()
		if err != nil {
			return err
		}
		program = own
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = environ, stdout, stderr
	pipe, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	cmd.Cancel = func() error {
		if context.Cause(ctx) == errHung {
			return cmd.Process.Signal(syscall.SIGQUIT)
		}
		return pipe.Close()
	}
	cmd.WaitDelay = 20 * time.Second // gives the child time to stop the real processes that it starts on tier S3
	if err := cmd.Start(); err != nil {
		return err
	}
	var feeding sync.WaitGroup
	ended := make(chan struct{})
	feeding.Go(func() {
		defer pipe.Close()
		if _, err := pipe.Write(input); err != nil {
			return // the child has exited, and cmd.Wait reports the reason
		}
		select {
		case <-done:
		case <-ended:
		}
	})
	err = cmd.Wait()
	close(ended)
	feeding.Wait()
	return err
}

// resultWriter receives a child's standard output and decodes one result per line.
type resultWriter struct {
	rest     []byte
	onResult func(*seedResult)
	err      error // set if a line is not a valid result
}

// Write implements io.Writer.
func (a *resultWriter) Write(b []byte) (int, error) {
	a.rest = append(a.rest, b...)
	for {
		line, rest, whole := bytes.Cut(a.rest, []byte("\n"))
		if !whole {
			return len(b), nil
		}
		a.rest = rest
		var one seedResult
		if err := json.Unmarshal(line, &one); err != nil {
			a.err = fmt.Errorf("invalid output from child process %.100q: %w", line, err)
			continue
		}
		a.onResult(&one)
	}
}

// stderrTail retains the end of a child's standard error. If the output contains a panic,
// it retains the beginning of the panic instead.
type stderrTail struct{ text []byte }

const maxStderrTail = 1 << 20 // large, because a panic includes the stacks of all goroutines

// Write implements io.Writer.
func (l *stderrTail) Write(b []byte) (int, error) {
	l.text = append(l.text, b...)
	if over := len(l.text) - maxStderrTail; over > 0 && !hasGoroutineTrace(l.text) {
		l.text = append(l.text[:0], l.text[over:]...)
	}
	l.text = l.text[:min(len(l.text), 2*maxStderrTail)]
	return len(b), nil
}

func hasGoroutineTrace(text []byte) bool { return bytes.Contains(text, []byte("\ngoroutine ")) }

// cause returns the line of output that explains why the child process died, together with
// the output that follows that line.
func (l *stderrTail) cause() (first, rest string) {
	text := string(l.text)
	for _, mark := range []string{"panic: ", "fatal error: ", "SIGQUIT"} {
		if i := strings.Index(text, mark); i >= 0 {
			text = text[i:]
			break
		}
	}
	first, rest, _ = strings.Cut(strings.TrimSpace(text), "\n")
	return first, rest
}

// isSimulatorPanic reports whether the panic came from the simulator, judging by the
// innermost hawser function on the stack.
func (l *stderrTail) isSimulatorPanic() bool {
	_, rest := l.cause()
	for line := range strings.Lines(rest) {
		if strings.HasPrefix(line, "hawser/") {
			return strings.HasPrefix(line, "hawser/sim/")
		}
	}
	return false
}

// crashResult returns the result for a seed whose child process exited without reporting a
// result. A panic in a simulated node counts as a violated invariant. Any other kind of
// exit makes the run inconclusive.
func crashResult(s *scenario.Scenario, b batch, seed uint64, why error, last *stderrTail) *seedResult {
	collector := report.NewCollector(s, b.Tier, seed)
	first, _ := last.cause()
	var checks []report.Check
	if why != errHung && hasGoroutineTrace(last.text) && !last.isSimulatorPanic() {
		checks = append(checks, report.Check{ID: noPanic, Title: titleOf(noPanic), Judged: 1, Count: 1,
			Broken: []report.Broken{{Text: "the run crashed with " + first}}})
	}
	result := collector.Result(checks, 0, 0)
	result.Replay = fmt.Sprintf("%s --seed %d", b.Replay, seed)
	if checks == nil {
		result.Void = strings.TrimSpace(fmt.Sprintf("%v %s", why, first))
	}
	return &seedResult{seed, result, s.String()}
}

// noPanic is the ID of the invariant that forbids panics.
const noPanic = "I12"

func titleOf(id string) string {
	for _, i := range check.Invariants {
		if i.ID == id {
			return i.Title
		}
	}
	return ""
}
