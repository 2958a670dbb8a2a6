package stack

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing/synctest"
	"time"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/stack/network"
)

// machine is a host of the network with a disk. It implements driver.Machine.
type machine struct {
	// Immutable after the first Start.
	w      *world
	host   *network.Host
	disk   string         // directory of directories: one for each life after a crash
	config *config.Config // the node's, but for its directory
	loss   *messageLoss

	// Guarded by driver.Node: each call comes after the one before.
	lives   int
	process *process // the present one, or the last
}

// lossDice is the stream of random numbers for lost messages; see package clients
// for those of clients.
const lossDice uint64 = 101 << 32

// newMachine makes a machine with a host of that name.
func (w *world) newMachine(host string, number int, cfg *config.Config) *machine {
	loss := &messageLoss{rng: rand.New(rand.NewPCG(w.seed, lossDice+uint64(number-1))), broker: w.broker.address(), on: w.scenario.Random != nil}
	for _, s := range w.scenario.Steps {
		loss.on = loss.on || s.Verb == "nats-loss"
	}
	return &machine{w: w, host: w.net.Host(host), disk: filepath.Join(w.dir, host), config: cfg, loss: loss}
}

// process is one start of a node. It implements driver.Process.
type process struct {
	host *network.Host
	node *node.Node
	ctx  context.Context // ends when the process is told to end, or has crashed
	stop context.CancelCauseFunc
	done chan struct{} // closed when Run has returned
	err  error         // what it returned; written before done is closed
}

var errCrashed = errors.New("stack: the machine has crashed")

// dir is the data directory of the present life.
func (m *machine) dir() string { return filepath.Join(m.disk, fmt.Sprint(m.lives)) }

// Start implements driver.Machine.
func (m *machine) Start() (driver.Process, error) {
	if p := m.process; p != nil && errors.Is(context.Cause(p.ctx), errCrashed) {
		if err := p.wait(); err != nil {
			return nil, err
		}
		m.host.Restart()
		m.host.Resume() // it may have crashed while it was paused
	}
	cfg := *m.config
	cfg.Node.DataDir = m.dir()
	if err := os.MkdirAll(m.dir(), 0o700); err != nil {
		return nil, err
	}
	if err := os.CopyFS(m.dir()+backup, os.DirFS(m.dir())); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	sockets := m.host.Process() // and not the host: the next life is another one
	n, err := node.NewOn(node.Host{Listen: listenOn(sockets), Dial: m.loss.over(sockets.DialContext)}, cfg, m.w.logOf(cfg.Node.ID))
	if err != nil {
		return nil, err
	}
	p := &process{host: m.host, node: n, done: make(chan struct{})}
	p.ctx, p.stop = context.WithCancelCause(context.Background())
	m.process = p
	go func() { // joined by done
		defer close(p.done)
		p.err = n.Run(p.ctx)
		p.stop(nil)
	}()
	return p, nil
}

// Crash implements driver.Machine. Nothing that the node does from now on gets
// out, or onto the disk that the next life finds. It happens while all goroutines
// wait, so that no write is cut in two; bbolt and the streams' stores have tests of
// their own for that.
func (m *machine) Crash(power bool, disk string) error {
	synctest.Wait()
	if power {
		m.host.PowerOff()
	} else {
		m.host.Crash()
	}
	before := m.dir()
	m.lives++
	if err := m.inherit(before, disk); err != nil {
		return fmt.Errorf("stack: disk of %s: %w", m.config.Node.ID, err)
	}
	m.process.crash()
	return nil
}

// Pause implements driver.Machine.
func (m *machine) Pause() error {
	m.host.Pause()
	return nil
}

// Resume implements driver.Machine.
func (m *machine) Resume() error {
	m.host.Resume()
	return nil
}

// Twin implements driver.Tier.
func (w *world) Twin(n *driver.Node) (driver.Process, error) {
	synctest.Wait() // no goroutine writes now
	m := n.Machine.(*machine)
	twin := w.newMachine(n.ID+"-twin", len(w.driver.All())+1, m.config)
	if err := os.CopyFS(twin.dir(), os.DirFS(m.dir())); err != nil {
		return nil, err
	}
	return twin.Start()
}

// inherit makes the disk that the next life finds: the one before, an empty
// one, one without what was not synced, which is the copy of the ring, or a
// backup from when the last life began.
func (m *machine) inherit(before, disk string) error {
	switch disk {
	case "empty":
		return os.MkdirAll(m.dir(), 0o700)
	case "old":
		before += backup
	}
	if err := os.CopyFS(m.dir(), os.DirFS(before)); err != nil {
		return err
	}
	if disk == "unsynced-lost" {
		return os.RemoveAll(filepath.Join(m.dir(), "ring"))
	}
	return nil
}

// backup is the end of the name of a directory's copy.
const backup = ".backup"

// listenOn has writes to clients wait where the clients do not read, as those to
// real sockets do. No goroutine of the edge holds a lock meanwhile.
func listenOn(process *network.Process) func(via, address string) (net.Listener, error) {
	return func(via, address string) (net.Listener, error) {
		l, err := process.Listen(via, address)
		if simulated, ok := l.(*network.Listener); ok && strings.HasSuffix(address, edgePort) {
			simulated.SetBlocking(true)
		}
		return l, err
	}
}

// Exited implements driver.Process.
func (p *process) Exited() <-chan struct{} { return p.done }

// Result implements driver.Process.
func (p *process) Result() (ok bool, text string) {
	if p.err != nil {
		return false, p.err.Error()
	}
	return true, ""
}

// Ready implements driver.Process.
func (p *process) Ready() string {
	if err := p.node.Ready(); err != nil {
		return err.Error()
	}
	return ""
}

// Terminate implements driver.Process.
func (p *process) Terminate() { p.stop(nil) }

// Kill implements driver.Process.
func (p *process) Kill() error {
	p.host.Crash()
	p.crash()
	return p.wait()
}

// crash ends the goroutines of a process whose sockets are dead.
func (p *process) crash() {
	p.stop(errCrashed)
	p.node.Kill()
}

// wait waits until the process has ended.
func (p *process) wait() error {
	select {
	case <-p.done:
		return nil
	case <-time.After(driver.Patience):
		return errors.New("stack: a node does not end")
	}
}

// endProcess ends a node with all others, at the end of a run.
func endProcess(p driver.Process) error {
	p.(*process).stop(node.ErrAllStop)
	return p.(*process).wait()
}
