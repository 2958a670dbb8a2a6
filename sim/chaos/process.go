package chaos

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"

	"hawser/sim/chaos/suspend"
)

// Process manages a child process. The Kill method waits for the awaitExit goroutine and
// for the exec.Cmd goroutines that copy the child's output.
type Process struct {
	// Immutable after StartProcess.
	Name    string
	command *exec.Cmd
	stdin   io.Closer // closed when the parent exits, so the child can detect that exit on any OS
	exited  chan struct{}

	code int // exit code; set before the "exited" channel is closed
}

// StartProcess starts the given command and writes its output to out. On Linux, the child
// is killed when this process exits for any reason.
func StartProcess(name string, command, environ []string, out io.Writer) (*Process, error) {
	p := &Process{Name: name, exited: make(chan struct{})}
	p.command = exec.Command(command[0], command[1:]...)
	p.command.Env, p.command.Stdout, p.command.Stderr = environ, out, out
	stdin, err := p.command.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("chaos: start %s: %w", name, err)
	}
	p.stdin = stdin
	bindToParent(p.command)
	if err := p.command.Start(); err != nil {
		return nil, fmt.Errorf("chaos: start %s: %w", name, err)
	}
	go p.awaitExit() // Kill waits for this goroutine
	return p, nil
}

func (p *Process) awaitExit() {
	_ = p.command.Wait() // the exit code is recorded below
	p.code = p.command.ProcessState.ExitCode()
	close(p.exited)
}

// Signal sends a signal to the process. It fails if the process has exited.
func (p *Process) Signal(s os.Signal) error { return p.command.Process.Signal(s) }

// Pause sends SIGSTOP and waits until the process has stopped. Send SIGCONT to resume it.
func (p *Process) Pause() error { return suspend.Process(p.command.Process) }

// Exited returns a channel that is closed when the process has exited and all its output
// has been copied.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Running reports whether the process is still alive.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Code waits for the process to exit and returns its exit code, or -1 if a signal
// terminated it.
func (p *Process) Code() int {
	<-p.exited
	return p.code
}

// Kill kills the process, even if it is paused, and waits for it to exit.
func (p *Process) Kill() {
	_ = p.command.Process.Kill() // the process may have already exited
	<-p.exited
	_ = p.stdin.Close() // the process that read from this pipe has exited
}

// tailBytes is the number of bytes of recent output that a Tail returns.
const tailBytes = 32 << 10

// Tail is an io.Writer that retains the most recent part of a log. It is safe for
// concurrent use.
type Tail struct {
	line func([]byte) // optional callback; Write calls it for each complete line

	mu   sync.Mutex
	text []byte // guarded by mu
	part []byte // guarded by mu; the incomplete last line
}

// NewTail returns a Tail that passes each complete line, without its newline, to the given
// callback. The callback must not retain the slice.
func NewTail(line func([]byte)) *Tail { return &Tail{line: line} }

// Write implements io.Writer.
func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.text = append(t.text, p...); len(t.text) > 2*tailBytes {
		t.text = append(t.text[:0], t.text[len(t.text)-tailBytes:]...)
	}
	if t.line == nil {
		return len(p), nil
	}
	t.part = append(t.part, p...)
	for {
		i := bytes.IndexByte(t.part, '\n')
		if i < 0 {
			return len(p), nil
		}
		t.line(t.part[:i])
		t.part = append(t.part[:0], t.part[i+1:]...)
	}
}

// String returns the end of the log, starting at a line boundary.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := t.text
	if len(text) > tailBytes {
		text = text[len(text)-tailBytes:]
		text = text[bytes.IndexByte(text, '\n')+1:]
	}
	return string(text)
}

// lastLine returns the last line, even if it is incomplete.
func (t *Tail) lastLine() string {
	text := strings.TrimSpace(t.String())
	return text[strings.LastIndexByte(text, '\n')+1:]
}
