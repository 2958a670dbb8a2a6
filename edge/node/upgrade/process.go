package upgrade

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/edge/transport/handover"
	handoverv1 "hawser/proto/support/handover/v1"
	"hawser/proto/support/ticks"
)

// ErrHandover is returned by a node's Run method when the node has closed its components for an in-place upgrade.
// The client sockets are still open, and the caller must call Process.Exec.
var ErrHandover = errors.New("node: stopped for an in-place upgrade")

// Process is an operating system process that runs one node and can replace its own binary. It
// holds the node's state between two binaries.
type Process struct {
	// OnPause is called with true before the node pauses for an upgrade, and with false if the same
	// binary resumes. It may be nil, and it must not block.
	OnPause func(paused bool)

	// StopSignals may be passed to signal.Notify, and must not be read. If it holds a signal when
	// the binary is replaced, the next binary drains the node.
	StopSignals chan os.Signal

	// Immutable after OpenProcess.
	program   handover.Program
	restoreGC func() // undoes deferGC; nil unless the process has inherited a state

	mu      sync.Mutex
	state   *handoverv1.Process // guarded by mu; nil unless sockets are waiting for a node to serve them
	checked handover.Checked    // guarded by mu; the binary that Exec runs
}

// OpenProcess returns the current process, given its command line and environment. It loads the
// state that an earlier binary has passed on, if there is any. It must be called at most once.
func OpenProcess(args, environ []string) (*Process, error) {
	state, err := handover.Inherit(environ)
	if err != nil {
		return nil, err
	}
	p := &Process{program: handover.Program{Path: state.GetProgram(), Args: args, Environ: environ}, state: state}
	p.StopSignals = make(chan os.Signal, 1)
	p.program.StopRequested = func() bool { return len(p.StopSignals) > 0 }
	if state == nil {
		p.program.Path, _ = handover.Locate(args[0]) // without a path, the node rejects upgrades
	} else {
		p.restoreGC = deferGC()
	}
	return p, nil
}

// deferGC makes garbage collections rare until the returned function is called. The heap of a new
// process grows from nothing to its full size during the pause, which would take many collections.
// The runtime's memory limit still applies.
func deferGC() (restore func()) {
	const percent = 1000
	before := debug.SetGCPercent(percent)
	return func() { debug.SetGCPercent(before) }
}

// Upgrading reports whether the sockets of an earlier binary are waiting to be served.
func (p *Process) Upgrading() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state != nil
}

// Config returns the result of load, unless an upgrade is being rolled back. In that case, it
// returns the configuration that this binary was using, because the new configuration may be the
// reason for the rollback.
func (p *Process) Config(load func() (config.Config, error)) (cfg config.Config, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == nil || p.state.GetPreviousProgram() != 0 {
		return load()
	}
	err = gob.NewDecoder(bytes.NewReader(p.state.GetPreviousConfig())).Decode(&cfg)
	return cfg, err
}

// encodeConfig encodes a configuration for Process.Config, including its secrets.
func encodeConfig(cfg config.Config) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(cfg)
	return b.Bytes(), err
}

// Exec runs the new binary after Run has returned ErrHandover. If that fails, Exec runs the current
// binary again. It returns only if neither can be run.
func (p *Process) Exec() error {
	p.mu.Lock()
	err := p.checked.Exec(p.program, p.state)
	p.mu.Unlock()
	return p.RollBack(err)
}

// RollBack passes the waiting sockets back to the previous binary. It returns only if that is not
// possible, for example because no sockets are waiting. The result then wraps the given cause.
func (p *Process) RollBack(cause error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous := p.state.GetPreviousProgram()
	if previous == 0 {
		return cause
	}
	var u api.Upgrade
	_ = json.Unmarshal(p.state.GetUpgrade(), &u) // the sockets matter more than the report
	u.Error = cause.Error()
	p.state.Upgrade, _ = json.Marshal(u)
	p.state.PreviousProgram = 0 // never roll back twice
	return fmt.Errorf("%w; cannot return to the previous binary: %w", cause, handover.Exec(handover.PathOf(previous), p.program, p.state))
}

const (
	// retryPeriod is how long after the start of the pause a failed rollback is tried again. By
	// then, the clients have given up on their connections.
	retryPeriod   = 30 * time.Second
	retryInterval = 500 * time.Millisecond
)

// RetryRollback runs this binary again if it has failed to take the sockets back, because the cause
// may be brief: another program may have taken a port or the last disk space during the pause. It
// returns if no rollback is in progress, if ctx is done, or if retryPeriod has elapsed.
func (p *Process) RetryRollback(ctx context.Context, cause error, log *slog.Logger) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == nil || p.state.GetPreviousProgram() != 0 || time.Since(time.Unix(0, p.state.GetPausedAt())) > retryPeriod {
		return
	}
	log.Warn("cannot start after the rollback; trying again", "err", cause)
	if ticks.Sleep(ctx, retryInterval) {
		_ = handover.Exec("/proc/self/exe", p.program, p.state) // the caller reports the cause
	}
}

// withState calls f with the waiting state, which is nil if there is none or if p is nil. No
// rollback can begin during the call.
func (p *Process) withState(f func(*handoverv1.Process)) {
	if p == nil {
		f(nil)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	f(p.state)
}

// takeState returns the waiting state and makes a rollback impossible. It must be called before
// anything is written to an inherited socket, because the state is out of date from then on.
func (p *Process) takeState() *handoverv1.Process {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.state
	p.state = nil
	return state
}

// putState stores the state that Exec passes to the checked binary.
func (p *Process) putState(state *handoverv1.Process, checked handover.Checked) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state, p.checked = state, checked
}

func (p *Process) reportPause(paused bool) {
	if p.OnPause != nil {
		p.OnPause(paused)
	}
}
