package server

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hawser/sim/testbed"
)

// StartTimeout is the time allowed for a process to become ready.
const StartTimeout = 30 * time.Second

// stopTimeout is the time allowed to exit after a signal.
const stopTimeout = 15 * time.Second

// Process is a child process of a benchmark. If the child is a server, its listen addresses are parsed
// from its output.
type Process struct {
	// Immutable after Start.
	*testbed.Process
	Name    string
	command *exec.Cmd
	log     *testbed.Tail
	cleanup func()    // called after the process exits
	Addrs   Addresses // empty unless the child is a server
}

// Addresses holds the addresses that a server listens on.
type Addresses = testbed.Addresses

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
var OpenToAll = []string{
	"--edge.accept_rate=0",
	"--edge.max_connections=0",
	"--edge.rate_messages=0",
	"--edge.rate_bytes=0",
	"--auth.allow_anonymous=true",
	"--admin.pprof=true",
	"--channels=[{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]",
}

// StartHawser starts a node with embedded NATS on free loopback ports. It passes the
// OpenToAll flags, followed by any additional flags.
func StartHawser(ctx context.Context, launch Launcher, more ...string) (*Process, error) {
	dir, err := os.MkdirTemp("", "hawser-bench-")
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	cleanup := func() { _ = os.RemoveAll(dir) }
	data := filepath.Join(dir, "data")
	args := []string{"serve", "--node.data_dir=" + data, "--node.log_format=json", "--node.drain_timeout=1s"}
	args = slices.Concat(args, testbed.AnyPorts("127.0.0.1"), OpenToAll, more)
	p, err := start(ctx, "hawser", launch, cleanup, args...)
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
func (p *Process) StartServer(ctx context.Context) error {
	return p.StartServerAt(ctx, Addresses{}, "/readyz")
}

// StartServerAt is like StartServer for a server with known addresses. "health" is the path of
// its health check.
func (p *Process) StartServerAt(ctx context.Context, at Addresses, health string) error {
	n := &testbed.Node{
		ID:     p.Name,
		Launch: func(...string) (*exec.Cmd, error) { return p.command, nil },
		Edge:   at.Edge,
		Admin:  at.Admin,
		NATS:   at.NATS,
		Health: health,
	}
	if err := n.Start(); err != nil {
		p.cleanup()
		return fmt.Errorf("bench: %w", err)
	}
	p.Process, p.log = n.Process(), n.Log
	if err := awaitServer(ctx, n); err != nil {
		p.Stop()
		return fmt.Errorf("bench: %w", err)
	}
	p.Addrs = Addresses{Edge: n.Edge, Admin: n.Admin, NATS: n.NATS}
	return nil
}

// awaitServer waits until the addresses of a server are known and its health check succeeds.
func awaitServer(ctx context.Context, n *testbed.Node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, StartTimeout, fmt.Errorf("not ready within %v", StartTimeout))
	defer cancel()
	if n.Admin == "" {
		if err := n.AwaitAddresses(ctx); err != nil {
			return err
		}
	}
	return n.Await(ctx, nil)
}

// NewProcess returns a process that has not been started. Stop calls cleanup after the
// process exits.
func NewProcess(name string, command *exec.Cmd, cleanup func()) *Process {
	return &Process{Name: name, command: command, cleanup: cleanup}
}

// Start starts the process. It calls onLine for each line of output, never concurrently.
func (p *Process) Start(onLine func(line string)) (err error) {
	p.log = testbed.NewTail(func(line []byte) { onLine(string(line)) })
	if p.Process, err = testbed.Start(p.command, p.log); err != nil {
		return fmt.Errorf("bench: start %s: %w", p.Name, err)
	}
	return nil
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
