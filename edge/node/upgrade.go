package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport"
	"hawser/edge/transport/handover"
)

var _ admin.Upgrader = (*Node)(nil)

// upgrades holds a node's state for in-place upgrades. This file accepts requests for them.
// handover.go contains the old process's side, and inherit.go the new process's side.
type upgrades struct {
	// Immutable once Run has been called.
	process  *Process            // nil if the node cannot replace its process
	requests chan upgradeRequest // capacity 1; received by Node.serve

	busy    atomic.Bool // an upgrade or its check is in progress
	leaving atomic.Bool // connections that cannot be carried are being moved, so relayed clients are rejected

	adopting atomic.Bool // the inherited sockets are being restored, and are not being read yet

	// Owned by Run.
	resumeSecret string     // signs resume tokens if auth.resume_secret is not set
	departure    *departure // set when the node can no longer resume

	mu       sync.Mutex
	last     api.Upgrade       // guarded by mu; the ID is empty if there has been no upgrade
	outcomes map[string]uint64 // guarded by mu; includes the upgrades of earlier binaries
}

// upgradeRequest is an upgrade whose binary has passed its check.
type upgradeRequest struct {
	checked   handover.Checked
	responded <-chan struct{} // closed when the caller has been told that the upgrade is running
}

// RunsIn declares that the node is the only one in the given process, and may replace the process's
// binary. If an earlier binary has passed on its connections, the node takes them over. RunsIn must
// be called before Run.
func (n *Node) RunsIn(p *Process) { n.upgrades.process = p }

// Upgrade implements admin.Upgrader. It runs the binary at the path from which the process was
// started, to check that the binary can take over.
func (n *Node) Upgrade(ctx context.Context, dry bool) (api.Upgrade, error) {
	select {
	case <-n.started:
	default:
		return api.Upgrade{}, n.refuseUpgrade(errors.New("it is still starting"), dry)
	}
	if !n.upgrades.busy.CompareAndSwap(false, true) {
		return api.Upgrade{}, n.refuseUpgrade(errors.New("another upgrade is in progress"), dry)
	}
	u, checked, err := n.checkUpgrade(ctx)
	if err != nil || dry {
		n.upgrades.busy.Store(false)
	}
	switch {
	case err != nil:
		return api.Upgrade{}, n.refuseUpgrade(err, dry)
	case dry:
		return u, nil
	}
	u.ID, u.State = "u"+strings.ToLower(rand.Text()[:12]), api.UpgradeRunning
	n.upgrades.record(u)
	n.upgrades.requests <- upgradeRequest{checked, ctx.Done()} // cannot block, because of the busy flag
	return u, nil
}

// checkUpgrade checks this node and the new binary, and returns the expected result of an upgrade.
func (n *Node) checkUpgrade(ctx context.Context) (u api.Upgrade, checked handover.Checked, err error) {
	carrier, err := n.carrier()
	if err != nil {
		return u, checked, err
	}
	if err := n.checkRollback(); err != nil {
		return u, checked, err
	}
	n.member.AwaitRegistration(ctx)
	if err := n.checkPause(); err != nil {
		return u, checked, fmt.Errorf("%w: %w", handover.ErrUnsupported, err)
	}
	program := n.upgrades.process.program
	u = api.Upgrade{Node: n.member.Self, State: api.UpgradeChecked, Started: time.Now().UTC(), Program: program.Path, From: n.version}
	if checked, err = handover.Check(ctx, program, upgradeCheckOf(n.currentConfig())); err != nil {
		return u, checked, err
	}
	others := n.uncarriable(carrier)
	u.To, u.Carried, u.Closed = checked.Release, max(n.system.Conns()-len(others), 0), len(others)+n.edge.Tunnels()
	return u, checked, nil
}

// carrier returns the transport's Carrier, or explains why this node can never hand over.
func (n *Node) carrier() (transport.Carrier, error) {
	carrier, err := n.edge.Carrier()
	switch p := n.upgrades.process; {
	case !handover.Supported:
		return nil, fmt.Errorf("%w: it requires Linux, but the node runs on %s", handover.ErrUnsupported, runtime.GOOS)
	case p == nil:
		return nil, fmt.Errorf(`%w: the node was not started with "hawser serve"`, handover.ErrUnsupported)
	case p.program.Path == "":
		return nil, fmt.Errorf("%w: the path of the node's binary is unknown because /proc is not mounted", handover.ErrUnsupported)
	case err != nil:
		return nil, fmt.Errorf(`%w: edge.engine is "goroutine"`, handover.ErrUnsupported)
	}
	return carrier, nil
}

// refuseUpgrade records a failed check and converts it to an API error.
func (n *Node) refuseUpgrade(err error, dry bool) error {
	self := n.currentConfig().Node.ID
	if !dry {
		n.upgrades.count(metrics.UpgradeRefused)
		n.log.Warn("upgrade refused; nothing was changed", "node", self, "err", err)
	}
	reason := api.ReasonConflict
	if errors.Is(err, handover.ErrUnsupported) {
		reason = api.ReasonUnsupported
	}
	if dry {
		return api.Errorf(reason, "%s failed the upgrade check: %v", self, err)
	}
	return api.Errorf(reason, "%s was not upgraded: %v", self, err)
}

// LastUpgrade implements admin.Upgrader.
func (n *Node) LastUpgrade() (api.Upgrade, bool) {
	n.upgrades.mu.Lock()
	defer n.upgrades.mu.Unlock()
	return n.upgrades.last, n.upgrades.last.ID != ""
}

// record stores the state of the current upgrade, and counts the upgrade if it has ended.
func (u *upgrades) record(upgrade api.Upgrade) {
	if upgrade.State != api.UpgradeRunning {
		u.count(upgrade.State)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = upgrade
}

func (u *upgrades) count(outcome string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.outcomes[outcome]++
}

// stats returns the values of the upgrade metrics.
func (u *upgrades) stats() metrics.Upgrades {
	u.mu.Lock()
	defer u.mu.Unlock()
	stats := metrics.Upgrades{Outcomes: maps.Clone(u.outcomes)}
	if last := u.last; last.State != api.UpgradeRunning {
		stats.Pause, stats.Carried, stats.Moved, stats.Closed = time.Duration(last.PauseMs)*time.Millisecond, last.Carried, last.Moved, last.Closed
	}
	return stats
}
