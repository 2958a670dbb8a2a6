package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing/synctest"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/sim/stack/network"
)

// Machine is a simulated host with a disk. Its methods must not be called concurrently.
type Machine struct {
	// Immutable after the first Start.
	Host *network.Host
	Disk string // directory that contains the node's data directories, of which each crash creates a new one
	// Adapt, if set, may change how a new process uses its sockets.
	Adapt func(*node.Host, *network.Process)

	lives   int
	process *Process // current or most recent process
}

// TempDir creates a directory for disks, which the caller must remove. If possible, it is on an
// in-memory file system, where the nodes' fsync calls are cheap.
func TempDir() (string, error) {
	parent := "/dev/shm"
	if info, err := os.Stat(parent); err != nil || !info.IsDir() {
		parent = "" // the default temporary directory
	}
	return os.MkdirTemp(parent, "hawser-sim-")
}

// dir returns the current data directory.
func (m *Machine) dir() string { return filepath.Join(m.Disk, fmt.Sprint(m.lives)) }

// Start starts a node from the current disk contents. It does not wait for readiness.
func (m *Machine) Start(cfg config.Config, log *slog.Logger) (*Process, error) {
	if p := m.process; p != nil && errors.Is(context.Cause(p.ctx), errCrashed) {
		if err := m.AwaitExit(); err != nil {
			return nil, err
		}
		m.Host.Restart()
		m.Host.Resume() // the host may have been paused when it crashed
	}
	cfg.Node.DataDir = m.dir()
	if err := os.MkdirAll(m.dir(), 0o700); err != nil {
		return nil, err
	}
	if err := os.CopyFS(m.dir()+backup, os.DirFS(m.dir())); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	sockets := m.Host.Process() // tie the sockets to this process so that a crash invalidates them
	host := node.Host{Listen: listenOn(sockets, cfg.Edge.Listen), Dial: sockets.DialContext}
	if m.Adapt != nil {
		m.Adapt(&host, sockets)
	}
	n, err := node.NewOn(host, cfg, log)
	if err != nil {
		return nil, err
	}
	m.process = run(m.Host, n)
	return m.process, nil
}

// Crash kills the node's process. If power is true, the machine sends nothing until the next call to
// Start. For the "disk" parameter, see prepareDisk.
//
// After a crash, the old process cannot affect the network or the disk of the next process. The crash
// happens while all goroutines are blocked, so it never interrupts a write. bbolt and JetStream have
// their own tests for torn writes.
func (m *Machine) Crash(power bool, disk string) error {
	synctest.Wait()
	before := m.dir()
	m.lives++
	if err := m.prepareDisk(before, disk); err != nil { // first, because the end of its connections wakes the node
		return fmt.Errorf("machine: disk of %s: %w", m.Host.Name(), err)
	}
	if power {
		m.Host.PowerOff()
	} else {
		m.Host.Crash()
	}
	m.process.crash()
	return nil
}

// AwaitExit waits for a process that has crashed or is stopping. The caller may then change the disk.
func (m *Machine) AwaitExit() error {
	if err := m.process.wait(); err != nil {
		return err
	}
	return m.undoLateWrites()
}

// Pause suspends the node's use of the network until Resume. See network.Host.Pause.
func (m *Machine) Pause() error {
	m.Host.Pause()
	return nil
}

// Resume undoes Pause.
func (m *Machine) Resume() error {
	m.Host.Resume()
	return nil
}

// CopyDisk gives another machine, which has never run, a copy of the current data directory.
func (m *Machine) CopyDisk(to *Machine) error {
	synctest.Wait() // wait until no goroutine is writing
	return os.CopyFS(to.dir(), os.DirFS(m.dir()))
}

// prepareDisk sets up the data directory for the node's next process. The "disk" parameter
// selects one of six states: copied, Untouched, empty, missing the cached placement ring (which is
// not synced), StreamsLost, or restored from a backup. The backup is taken when the previous process
// starts.
func (m *Machine) prepareDisk(before, disk string) error {
	switch disk {
	case "empty":
		return os.MkdirAll(m.dir(), 0o700)
	case Untouched:
		return m.keepFiles(before)
	case "old":
		before += backup
	}
	if err := os.CopyFS(m.dir(), os.DirFS(before)); err != nil {
		return err
	}
	switch disk {
	case "unsynced-lost":
		return os.RemoveAll(filepath.Join(m.dir(), "ring"))
	case StreamsLost:
		return m.loseStreams(before)
	}
	return nil
}

// backup is the suffix that is added to a data directory's name to form the name of its
// copy.
const backup = ".backup"

// listenOn returns a listen function for a node. As with real sockets, writes to a client
// connection block if the client stops reading. Blocking is safe because the transport does
// not hold any locks while it writes.
func listenOn(process *network.Process, edge string) func(via, address string) (net.Listener, error) {
	return func(via, address string) (net.Listener, error) {
		l, err := process.Listen(via, address)
		if simulated, ok := l.(*network.Listener); ok && address == edge {
			simulated.SetBlocking(true)
		}
		return l, err
	}
}
