package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/transport/handover"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

// An upgrade may be over before the next publication. To publish during its pause, the test installs its
// own binary as the node's new program. That program is the gate: it waits until the test lets it
// continue, and then runs hawser.

// The files in the directory from which the nodes are started.
const (
	programName = "hawser"      // a symbolic link to hawser or to the gate
	nextName    = "hawser-next" // the binary that the gate runs
	closedName  = "closed"      // the gate creates this file, and waits until the test removes it
)

const gateInterval = 10 * time.Millisecond

// runGate is the main function of the gate.
func runGate() error {
	dir := filepath.Dir(os.Args[0])
	if !slices.Contains(os.Args, "--"+handover.CheckFlag) { // the node checks its new program before the pause
		closed := filepath.Join(dir, closedName)
		if err := os.WriteFile(closed, nil, 0o600); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
		defer cancel()
		if err := ticks.Await(ctx, gateInterval, func() bool { return !exists(closed) }); err != nil {
			return fmt.Errorf("the test has not opened the gate: %w", err)
		}
	}
	return syscall.Exec(filepath.Join(dir, nextName), os.Args, os.Environ())
}

// upgrade upgrades a node in place, and calls the function while the node is paused.
func (s *site) upgrade(t *testing.T, n *testbed.Node, whilePaused func()) (report *api.Upgrade) {
	t.Helper()
	gate, err := os.Executable()
	must(t, err)
	s.install(t, gate)
	defer s.install(t, s.path(nextName))

	upgrading, ended := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer ended()
		report, err = n.Upgrade(upgrading)
	})
	isPaused := ticks.Await(upgrading, gateInterval, func() bool { return exists(s.path(closedName)) }) == nil
	if isPaused {
		whilePaused()
		must(t, os.Remove(s.path(closedName)))
	}
	running.Wait()
	must(t, err)
	if !isPaused {
		t.Fatalf("%s has not run its new program, but reports %+v", n.ID, report)
	}
	t.Logf("%s paused for %d ms", n.ID, report.PauseMs)
	return report
}

// install makes the nodes' program refer to another file.
func (s *site) install(t *testing.T, target string) {
	t.Helper()
	_ = os.Remove(s.path(programName)) // the link does not exist at first
	must(t, os.Symlink(target, s.path(programName)))
}

func (s *site) path(name string) string { return filepath.Join(s.Dir, name) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
