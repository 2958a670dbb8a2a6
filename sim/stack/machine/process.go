package machine

import (
	"context"
	"errors"
	"time"

	"hawser/edge/node"
	"hawser/sim/stack/network"
)

// exitTimeout is how long a node may take to exit.
const exitTimeout = 2 * time.Minute

var errCrashed = errors.New("machine: the machine has crashed")

// Process is a single execution of a node, from startup to exit. Its methods are safe for concurrent use.
type Process struct {
	host *network.Host
	node *node.Node
	ctx  context.Context // canceled on shutdown or crash
	stop context.CancelCauseFunc
	done chan struct{} // closed when Run returns
	err  error         // result of Run; set before the "done" channel is closed
}

func run(host *network.Host, n *node.Node) *Process {
	p := &Process{host: host, node: n, done: make(chan struct{})}
	p.ctx, p.stop = context.WithCancelCause(context.Background())
	go func() { // closes the done channel on exit
		defer close(p.done)
		p.err = n.Run(p.ctx)
		p.stop(nil)
	}()
	return p
}

// Exited returns a channel that is closed when the process exits.
func (p *Process) Exited() <-chan struct{} { return p.done }

// Result describes how the process has exited.
func (p *Process) Result() (ok bool, text string) {
	if p.err != nil {
		return false, p.err.Error()
	}
	return true, ""
}

// Ready returns "" if the node is ready, or else the reason that /readyz reports.
func (p *Process) Ready() string {
	if err := p.node.Ready(); err != nil {
		return err.Error()
	}
	return ""
}

// Terminate starts a graceful shutdown, like SIGTERM. It does not wait.
func (p *Process) Terminate() { p.stop(nil) }

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() error {
	p.host.Crash()
	p.crash()
	return p.wait()
}

// End stops the node as part of a full cluster shutdown, and waits for it to exit.
func (p *Process) End() error {
	p.stop(node.ErrAllStop)
	return p.wait()
}

// crash stops the goroutines of a node whose sockets have already been closed.
func (p *Process) crash() {
	p.stop(errCrashed)
	p.node.Kill()
}

// wait waits for the process to exit.
func (p *Process) wait() error {
	select {
	case <-p.done:
		return nil
	case <-time.After(exitTimeout):
		return errors.New("machine: timed out waiting for a node to exit")
	}
}
