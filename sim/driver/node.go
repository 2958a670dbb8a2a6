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

// Machine is a host with a disk. It runs one node process at a time.
type Machine interface {
	// Start starts a node from the current disk contents. It does not wait for readiness.
	Start() (Process, error)
	// Crash kills the node's process. The "disk" parameter specifies the state in which the
	// disk is left, using the same values as the "crash" command in a scenario. If power is
	// true, the machine does not send any packets until the next call to Start.
	Crash(power bool, disk string) error
	// Pause suspends the process until Resume, like SIGSTOP.
	Pause() error
	Resume() error
}

// Process is a single execution of a node, from startup to exit.
type Process interface {
	// Exited returns a channel that is closed when the process exits.
	Exited() <-chan struct{}
	// Result describes how the process exited. Call it only after the channel returned by
	// Exited is closed.
	Result() (ok bool, text string)
	// Ready returns "" if the node is ready. Otherwise it returns the reason that /readyz
	// reports.
	Ready() string
	// Terminate starts a graceful shutdown, like SIGTERM. It does not wait.
	Terminate()
	// Kill kills the process and waits for it to exit.
	Kill() error
}

// Node is a cluster member. Its ID, disk and addresses are preserved across restarts.
type Node struct {
	// Immutable after Driver.Start, with one exception: Driver.Replace changes the settings
	// in Config that the node uses to join the cluster.
	ID          string
	Region      string // "" if the scenario has no regions
	Edge, Admin string // addresses of the client endpoint and the admin endpoint
	API         string // address of the backend API; "" if the scenario does not need it
	Config      config.Config
	Machine     Machine

	mu     sync.Mutex // guards the fields below
	run    *run       // current or most recent process; nil before the first start and while starting
	up     bool
	paused bool
	starts int64
}

// run tracks one process of a node and records how the driver stopped that process.
type run struct {
	process Process
	ending  bool          // true if a shutdown was requested; guarded by Node.mu
	crashed bool          // guarded by Node.mu
	over    chan struct{} // closed after the driver has recorded that the process exited
}

// Up reports whether the node's process is alive. A paused process counts as alive.
func (n *Node) Up() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.up
}

// activeProcess returns the node's process, or nil if the node is down or paused.
func (n *Node) activeProcess() Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.up || n.paused || n.run == nil {
		return nil
	}
	return n.run.process
}

// Launch starts a process for the node. It does nothing if the node is already running.
func (d *Driver) Launch(n *Node) error {
	n.mu.Lock()
	if n.up {
		n.mu.Unlock()
		return nil
	}
	n.up, n.paused, n.run = true, false, nil
	n.starts++
	d.RecordEvent(event.Event{Kind: event.NodeStarted, Node: n.ID, N: n.starts})
	n.mu.Unlock()

	p, err := n.Machine.Start() // called without the lock, because virtual time cannot advance while a goroutine waits for a mutex
	n.mu.Lock()
	defer n.mu.Unlock()
	if err != nil {
		n.up = false
		return fmt.Errorf("start %s: %w", n.ID, err)
	}
	n.run = &run{process: p, over: make(chan struct{})}
	d.watchProcess(n, p)
	d.exits.Go(func() { d.awaitExit(n, n.run) })
	return nil
}

// awaitExit waits for a process to exit and records an event, unless the driver itself
// crashed the process. If the exit was unexpected, awaitExit restarts the node, as a
// service manager would.
func (d *Driver) awaitExit(n *Node, r *run) {
	<-r.process.Exited()
	n.mu.Lock()
	restart := !r.crashed && !r.ending && d.cfg.RestartAfter > 0
	if !r.crashed {
		n.up = false
		ok, text := r.process.Result()
		d.RecordEvent(event.Event{Kind: event.NodeStopped, Node: n.ID, OK: ok, Text: text})
	}
	n.mu.Unlock()
	close(r.over)
	if !restart || !ticks.Sleep(d.ctx, d.cfg.RestartAfter) {
		return
	}
	if err := d.Launch(n); err != nil {
		d.recordNote(n, err.Error())
	}
}

// stopGrace is the time allowed for a node to exit after SIGTERM, in addition to its
// drain_timeout.
const stopGrace = 15 * time.Second

// stopNode terminates a node gracefully and waits for it to exit. It returns false if the
// node was already down or crashed in the meantime. It kills a node that takes too long to
// exit. Package check later decides whether the delay violated a guarantee.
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
		d.recordNote(n, "killed because it did not exit in time after SIGTERM")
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

// ReadyTimeout is the timeout for the cluster to form or for a node to become ready.
const ReadyTimeout = 2 * time.Minute

// AwaitReady waits until a launched node is ready.
func (d *Driver) AwaitReady(ctx context.Context, n *Node) error {
	for deadline := time.Now().Add(ReadyTimeout); ; {
		why := "it is down or paused"
		if p := n.activeProcess(); p != nil {
			why = p.Ready()
		}
		if why == "" {
			return nil
		}
		if !n.Up() || time.Now().After(deadline) {
			return fmt.Errorf("%s did not become ready: %s", n.ID, why)
		}
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// launchAndWait launches a node and waits until the node is ready. If the node does not
// become ready, launchAndWait only records a Note event. Package check later decides
// whether the failure violated a guarantee.
func (d *Driver) launchAndWait(ctx context.Context, n *Node) error {
	if err := d.Launch(n); err != nil {
		return err
	}
	if err := d.AwaitReady(ctx, n); err != nil {
		d.recordNote(n, err.Error())
	}
	return nil
}

func (d *Driver) recordNote(n *Node, text string) {
	d.RecordEvent(event.Event{Kind: event.Note, Node: n.ID, Text: text})
}
