package driver

import (
	"context"
	"fmt"
	"sync"
	"time"

	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
)

// Machine is a host with a disk that runs one process of a node at a time.
type Machine interface {
	// Start runs a node on what the disk holds. It does not wait until that serves.
	Start() (Process, error)
	// Crash ends the process without a goodbye, and leaves of the disk what disk,
	// an argument of the verb crash, says. With power, peers see silence until the
	// next Start.
	Crash(power bool, disk string) error
	// Pause stops the process until Resume, as SIGSTOP does.
	Pause() error
	Resume() error
}

// Process is one start of a node.
type Process interface {
	// Exited is closed when the process has ended.
	Exited() <-chan struct{}
	// Result is how it ended, once Exited is closed.
	Result() (ok bool, text string)
	// Ready returns why the node is not ready, as /readyz has it; "" when it is.
	Ready() string
	// Terminate has the process drain and end, as SIGTERM does. It does not wait.
	Terminate()
	// Kill ends the process at once, and waits for that.
	Kill() error
}

// Node is a member of the cluster. It keeps its id, disk and addresses over all
// of its processes.
type Node struct {
	// Immutable after Driver.Start, except that replace changes how Config joins the cluster.
	ID          string
	Edge, Admin string // the addresses for clients and for operators
	Config      config.Config
	Machine     Machine

	mu     sync.Mutex // guards the rest
	run    *run       // the present one, or the last; nil before the first and while one starts
	up     bool
	paused bool
	starts int64
}

// run is one process with what was done to it.
type run struct {
	process Process
	ending  bool          // it was told to end; guarded by Node.mu
	crashed bool          // guarded by Node.mu
	over    chan struct{} // closed when the process has ended and its event is added
}

// Up reports whether the node's process runs, or is paused.
func (n *Node) Up() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.up
}

// present is the process that could answer; nil when there is none, or it is
// paused.
func (n *Node) present() Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.up || n.paused || n.run == nil {
		return nil
	}
	return n.run.process
}

// Launch starts a process for a node that has none.
func (d *Driver) Launch(n *Node) error {
	n.mu.Lock()
	if n.up {
		n.mu.Unlock()
		return nil
	}
	n.up, n.paused, n.run = true, false, nil
	n.starts++
	d.Tell(event.Event{Kind: event.NodeStarted, Node: n.ID, N: n.starts})
	n.mu.Unlock()

	p, err := n.Machine.Start() // without the lock: virtual time does not pass while a goroutine waits for one
	n.mu.Lock()
	defer n.mu.Unlock()
	if err != nil {
		n.up = false
		return fmt.Errorf("start %s: %w", n.ID, err)
	}
	n.run = &run{process: p, over: make(chan struct{})}
	d.follow(n, p)
	d.exits.Go(func() { d.awaitExit(n, n.run) })
	return nil
}

// awaitExit adds the event of a process that ended without a crash. When nothing
// told it to end, it starts the next one, as the service manager of a machine does.
func (d *Driver) awaitExit(n *Node, r *run) {
	<-r.process.Exited()
	n.mu.Lock()
	restart := !r.crashed && !r.ending && d.cfg.RestartAfter > 0
	if !r.crashed {
		n.up = false
		ok, text := r.process.Result()
		d.Tell(event.Event{Kind: event.NodeStopped, Node: n.ID, OK: ok, Text: text})
	}
	n.mu.Unlock()
	close(r.over)
	if !restart || !ticks.Sleep(d.ctx, d.cfg.RestartAfter) {
		return
	}
	if err := d.Launch(n); err != nil {
		d.note(n, err.Error())
	}
}

// stopGrace is how long a node may take to end after SIGTERM, beyond its
// drain_timeout.
const stopGrace = 15 * time.Second

// stopNode ends a node as SIGTERM does, and waits for it. It reports false when the
// node was down, or has crashed meanwhile. A node that takes too long is killed,
// which is for the checkers to judge.
func (d *Driver) stopNode(ctx context.Context, n *Node) (bool, error) {
	n.mu.Lock()
	r := n.run
	if !n.up || r == nil || r.ending {
		n.mu.Unlock()
		return false, nil
	}
	r.ending = true
	n.mu.Unlock()
	r.process.Terminate()
	timer := time.NewTimer(n.Config.Node.DrainTimeout + stopGrace)
	defer timer.Stop()
	select {
	case <-r.over:
	case <-timer.C:
		d.note(n, "killed, as it took too long after SIGTERM")
		if err := r.process.Kill(); err != nil {
			return false, err
		}
		<-r.over
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return !r.crashed, nil
}

// Patience is how long the cluster may take to form, and a node to become ready.
const Patience = 2 * time.Minute

// AwaitReady waits until a node that was launched is ready.
func (d *Driver) AwaitReady(ctx context.Context, n *Node) error {
	for deadline := time.Now().Add(Patience); ; {
		why := "it is down or paused"
		if p := n.present(); p != nil {
			why = p.Ready()
		}
		if why == "" {
			return nil
		}
		if !n.Up() || time.Now().After(deadline) {
			return fmt.Errorf("%s does not become ready: %s", n.ID, why)
		}
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// serve launches a node and waits until it is ready. One that does not become
// ready is for the checkers to judge.
func (d *Driver) serve(ctx context.Context, n *Node) error {
	if err := d.Launch(n); err != nil {
		return err
	}
	if err := d.AwaitReady(ctx, n); err != nil {
		d.note(n, err.Error())
	}
	return nil
}

func (d *Driver) note(n *Node, text string) {
	d.Tell(event.Event{Kind: event.Note, Node: n.ID, Text: text})
}
