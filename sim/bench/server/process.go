package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

// StartTimeout is the time allowed for a process to become ready.
const StartTimeout = 30 * time.Second

const (
	stopTimeout  = 15 * time.Second      // time allowed to exit after a signal
	pollInterval = 50 * time.Millisecond // interval between readiness checks
)

// Process is a child process of a benchmark. If the child is a server, its listen addresses are parsed
// from its output.
type Process struct {
	// Immutable after Start.
	*testbed.Process
	Name    string
	command *exec.Cmd
	log     *testbed.Tail
	cleanup func()        // called after the process exits
	found   chan struct{} // closed once Addrs is set

	Addrs Addresses // immutable once the "found" channel is closed
}

// Addresses holds the addresses that a server listens on. They are parsed from hawser's
// "serving" log line or from the line that a comparison server prints at startup.
type Addresses struct {
	Edge  string `json:"edge"`
	Admin string `json:"admin"`
	NATS  string `json:"nats"`
}

// Launcher builds the command for a child process with the given arguments. Tests provide
// their own Launcher to run a different binary.
type Launcher = testbed.Launcher

// ThisProgram is a Launcher that runs the current executable.
func ThisProgram(args ...string) (*exec.Cmd, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("bench: cannot locate the current executable: %w", err)
	}
	return exec.Command(path, args...), nil
}

// OpenToAll holds the flags that allow anonymous clients and disable the limits that a
// benchmark would hit.
var OpenToAll = []string{"--edge.accept_rate=0", "--edge.max_connections=0", "--edge.rate_messages=0", "--edge.rate_bytes=0",
	"--auth.allow_anonymous=true", "--admin.pprof=true",
	"--channels=[{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]"}

// StartHawser starts a node with embedded NATS on free loopback ports. It passes the
// OpenToAll flags, followed by any additional flags.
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

// StartBare starts the named comparison server, either bare-gws or bare-epoll.
func StartBare(ctx context.Context, launch Launcher, name string) (*Process, error) {
	return start(ctx, strings.ReplaceAll(name, "-", " "), launch, func() {}, "bench", name)
}

// start launches a process and waits until it is ready.
func start(ctx context.Context, name string, launch Launcher, cleanup func(), args ...string) (*Process, error) {
	command, err := launch(args...)
	if err != nil {
		return nil, err
	}
	p := NewProcess(name, command, cleanup)
	if err := p.StartServer(ctx); err != nil {
		return nil, err
	}
	return p, nil
}

// StartServer starts a server that prints its addresses, and waits until its /readyz succeeds.
// If there is an error, the process has been stopped and cleaned up.
func (p *Process) StartServer(ctx context.Context) error { return p.startServer(ctx, "/readyz") }

// StartServerAt is like StartServer for a server with known addresses. "health" is the path of
// its health check.
func (p *Process) StartServerAt(ctx context.Context, at Addresses, health string) error {
	p.Addrs = at
	close(p.found)
	return p.startServer(ctx, health)
}

func (p *Process) startServer(ctx context.Context, health string) error {
	if err := p.Start(p.findAddrs); err != nil {
		p.cleanup()
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, StartTimeout, fmt.Errorf("not ready within %v", StartTimeout))
	defer cancel()
	if err := p.waitUntilReady(ctx, health); err != nil {
		p.Stop()
		return fmt.Errorf("bench: start %s: %w\n%s", p.Name, err, p.Output())
	}
	return nil
}

// NewProcess returns a process that has not been started. Stop calls cleanup after the
// process exits.
func NewProcess(name string, command *exec.Cmd, cleanup func()) *Process {
	return &Process{Name: name, command: command, cleanup: cleanup, found: make(chan struct{})}
}

// Start starts the process. It calls onLine for each line of output, never concurrently.
func (p *Process) Start(onLine func(line string)) (err error) {
	p.log = testbed.NewTail(func(line []byte) { onLine(string(line)) })
	if p.Process, err = testbed.Start(p.command, p.log); err != nil {
		return fmt.Errorf("bench: start %s: %w", p.Name, err)
	}
	return nil
}

// findAddrs parses the server's listen addresses from a line of output, if the line
// contains them.
func (p *Process) findAddrs(text string) {
	var addrs Addresses
	if p.Addrs.Edge == "" && json.Unmarshal([]byte(text), &addrs) == nil && addrs.Edge != "" {
		p.Addrs = addrs
		close(p.found)
	}
}

// waitUntilReady waits until the process has printed its addresses and its health check
// succeeds.
func (p *Process) waitUntilReady(ctx context.Context, health string) error {
	select {
	case <-p.found:
	case <-p.Exited():
		return fmt.Errorf("process exited: %w", errors.Join(p.Wait(), errors.New("it never started listening")))
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for {
		response, err := get(ctx, "http://"+p.Addrs.Admin+health)
		if err == nil {
			_ = response.Body.Close()
			return nil
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// Stop interrupts the process and waits for it to exit. It kills the process if stopTimeout
// elapses first.
func (p *Process) Stop() {
	defer p.cleanup()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	_ = p.Process.Stop(ctx, os.Interrupt) // the process has exited in any case
}

// EndError returns an error that describes an unexpected exit. Call it only after Exited is
// closed.
func (p *Process) EndError() error {
	return fmt.Errorf("bench: %s exited: %w\n%s", p.Name, p.Wait(), p.Output())
}

// Output returns the last lines that the process wrote.
func (p *Process) Output() string { return p.log.String() }
