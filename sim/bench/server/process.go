package server

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/proto/support/ticks"
)

// StartTimeout is how long a process may take until it is ready.
const StartTimeout = 30 * time.Second

const (
	stopTimeout = 15 * time.Second      // of a process, from the signal to its end
	lookAgain   = 50 * time.Millisecond // between two looks at a server that is not ready
	keptLines   = 20                    // of the output, for the error message
)

// Process is a server that this command started. Its addresses come from the one
// line of its output that has them.
type Process struct {
	// Immutable after Start.
	Name    string
	Exited  chan struct{} // closed by wait, when err is set
	command *exec.Cmd
	cleanup func()        // after its end
	found   chan struct{} // closed by read, when Addrs is set
	reading sync.WaitGroup

	err error // set by wait

	mu    sync.Mutex
	tail  []string  // guarded by mu; its last lines
	Addrs Addresses // guarded by mu until found is closed, then immutable
}

// Addresses is what hawser's "serving" log line and that of a bare server have in common.
type Addresses struct {
	Edge  string `json:"edge"`
	Admin string `json:"admin"`
	NATS  string `json:"nats"`
}

// Launcher makes the command for a process with these arguments: this program
// itself, or a test's stand-in.
type Launcher func(args ...string) (*exec.Cmd, error)

// ThisProgram launches this program.
func ThisProgram(args ...string) (*exec.Cmd, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("bench: find this program: %w", err)
	}
	return exec.Command(path, args...), nil
}

// OpenToAll has a node take any client, without the limits that protect it from
// a load like ours.
var OpenToAll = []string{"--edge.accept_rate=0", "--edge.max_connections=0", "--edge.rate_messages=0", "--edge.rate_bytes=0",
	"--auth.allow_anonymous=true", "--admin.pprof=true",
	"--channels=[{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]"}

// StartHawser starts a node on free ports of loopback with an embedded NATS,
// open to all and without the limits that protect it from a load like ours. more
// are further arguments.
func StartHawser(ctx context.Context, launch Launcher, more ...string) (*Process, error) {
	dir, err := os.MkdirTemp("", "hawser-bench-")
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	cleanup := func() { _ = os.RemoveAll(dir) }
	p, err := start(ctx, "hawser", launch, cleanup, append([]string{"serve",
		"--node.data_dir=" + filepath.Join(dir, "data"), "--node.log_format=json", "--node.drain_timeout=1s",
		"--edge.listen=127.0.0.1:0", "--admin.listen=127.0.0.1:0", "--nats.listen=127.0.0.1:0", "--cluster.listen=127.0.0.1:0"},
		slices.Concat(OpenToAll, more)...)...)
	if err != nil {
		cleanup()
	}
	return p, err
}

// StartBare starts the compared server of that name: bare-gws or
// bare-epoll.
func StartBare(ctx context.Context, launch Launcher, name string) (*Process, error) {
	return start(ctx, strings.ReplaceAll(name, "-", " "), launch, func() {}, "bench", name)
}

// start runs a process and returns when it is ready.
func start(ctx context.Context, name string, launch Launcher, cleanup func(), args ...string) (*Process, error) {
	command, err := launch(args...)
	if err != nil {
		return nil, err
	}
	p := NewProcess(name, command, cleanup)
	if err := p.Start(p.findAddrs); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, StartTimeout, fmt.Errorf("not ready within %v", StartTimeout))
	defer cancel()
	if err := p.ready(ctx); err != nil {
		p.Stop()
		return nil, fmt.Errorf("bench: start %s: %w\n%s", name, err, p.Output())
	}
	return p, nil
}

// NewProcess returns a process that Start starts. cleanup is called after its end.
func NewProcess(name string, command *exec.Cmd, cleanup func()) *Process {
	return &Process{Name: name, command: command, cleanup: cleanup,
		Exited: make(chan struct{}), found: make(chan struct{})}
}

// Start starts the process. heard gets each line that it writes, one at a
// time.
func (p *Process) Start(heard func(line string)) error {
	stdout, err := p.command.StdoutPipe()
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	stderr, err := p.command.StderrPipe()
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	if err := p.command.Start(); err != nil {
		return fmt.Errorf("bench: start %s: %w", p.Name, err)
	}
	for _, r := range []io.Reader{stdout, stderr} {
		p.reading.Go(func() { p.read(r, heard) })
	}
	go p.wait() // joined by Stop through Exited
	return nil
}

// wait ends the process' record once its output is read.
func (p *Process) wait() {
	p.reading.Wait()
	p.err = p.command.Wait()
	close(p.Exited)
}

// read keeps the last lines, and passes all on.
func (p *Process) read(r io.Reader, heard func(string)) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		p.line(lines.Text(), heard)
	}
	_, _ = io.Copy(io.Discard, r) // a line too long must not stop the process
}

func (p *Process) line(text string, heard func(string)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tail = append(p.tail, text); len(p.tail) > keptLines {
		p.tail = p.tail[1:]
	}
	heard(text)
}

// findAddrs looks for the addresses in a line. Needs mu.
func (p *Process) findAddrs(text string) {
	var addrs Addresses
	if p.Addrs.Edge == "" && json.Unmarshal([]byte(text), &addrs) == nil && addrs.Edge != "" {
		p.Addrs = addrs
		close(p.found)
	}
}

// ready waits for the addresses, then for /readyz.
func (p *Process) ready(ctx context.Context) error {
	select {
	case <-p.found:
	case <-p.Exited:
		return fmt.Errorf("it ended: %w", errors.Join(p.err, errors.New("before it listened")))
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for {
		response, err := get(ctx, "http://"+p.Addrs.Admin+"/readyz")
		if err == nil {
			_ = response.Body.Close()
			return nil
		}
		if !ticks.Sleep(ctx, lookAgain) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// Stop ends the process: politely, then by force. It returns when it has ended.
func (p *Process) Stop() {
	defer p.cleanup()
	if p.command.Process.Signal(os.Interrupt) == nil { // else it has ended, or the system has no signals
		select {
		case <-p.Exited:
			return
		case <-time.After(stopTimeout):
		}
	}
	_ = p.command.Process.Kill() // fails when it has ended
	<-p.Exited
}

// EndError is the error of a process that ended when it was not to. Call it when
// Exited is closed.
func (p *Process) EndError() error {
	return fmt.Errorf("bench: %s ended: %w\n%s", p.Name, p.err, p.Output())
}

// Output is the last of what the process wrote.
func (p *Process) Output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.tail, "\n")
}
