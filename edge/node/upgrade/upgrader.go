package upgrade

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/clustering"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	"hawser/edge/node/sessions"
	"hawser/edge/sessions/access"
	"hawser/edge/transport"
	"hawser/edge/transport/handover"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps holds the dependencies of an Upgrader.
type Deps struct {
	Listeners machine.Listeners
	Member    *clustering.Member
	Control   *clustering.Control
	Fabric    *fabric.Fabric
	Presence  *presence.Service
	Journal   *journal.Journal // nil if the journal is disabled
	Actors    *sessions.Actors
	Access    *access.Lists
	Edge      *transport.Server
	App       *appapi.Server
	// Configured returns the configuration as the operator has written it, for a rollback.
	Configured func() config.Config
	// BackupTask returns the name of the backup or restore that is running, or "".
	BackupTask func() string
	// Cursors returns how far the publications without history of other regions have been delivered.
	Cursors func() []*clusterv1.BroadcastCursor
	// HasProbe is true if an eBPF probe watches the sockets.
	HasProbe bool
}

// Upgrader accepts the requests for upgrades, and performs both sides of a handover.
type Upgrader struct {
	// Immutable after NewUpgrader.
	env      component.Env
	deps     Deps
	state    *Handover
	member   *membership.Member
	system   *actors.System
	requests chan Request // capacity 1; never closed

	pause   time.Duration // the length of the last pause; set by Adopt for Replay
	carried int           // the number of adopted connections; likewise

	busy       atomic.Bool  // an upgrade or its check is in progress
	quiescedAt atomic.Int64 // when quiesceCluster was called, in Unix microseconds; 0 unless it succeeded
}

var _ component.AdminExtender = (*Upgrader)(nil)

// NewUpgrader returns the component that continues the given state and passes it on.
func NewUpgrader(env component.Env, state *Handover, deps Deps) *Upgrader {
	return &Upgrader{
		env:      env,
		deps:     deps,
		state:    state,
		member:   deps.Member.Membership(),
		system:   deps.Actors.System(),
		requests: make(chan Request, 1),
	}
}

// Requests returns the channel of accepted upgrades. The receiver must pass each one to HandOver.
func (up *Upgrader) Requests() <-chan Request { return up.requests }

// ExtendAdmin implements component.AdminExtender.
func (up *Upgrader) ExtendAdmin(d *admin.Deps) { d.Upgrader = up }

// LastUpgrade implements admin.Upgrader.
func (up *Upgrader) LastUpgrade() (api.Upgrade, bool) { return up.state.lastUpgrade() }

// Request is an upgrade whose binary has passed its check.
type Request struct {
	checked   handover.Checked
	responded <-chan struct{} // closed when the caller has been told that the upgrade is running
}

// Upgrade implements admin.Upgrader. It runs the binary at the path from which the process was
// started, to check that the binary can take over.
func (up *Upgrader) Upgrade(ctx context.Context, dry bool) (api.Upgrade, error) {
	if !up.env.Life.HasStarted() {
		return api.Upgrade{}, up.state.RefuseWhileStarting(dry)
	}
	if !up.busy.CompareAndSwap(false, true) {
		return api.Upgrade{}, up.state.refuseUpgrade(errors.New("another upgrade is in progress"), dry)
	}
	u, checked, err := up.checkUpgrade(ctx)
	if err != nil || dry {
		up.busy.Store(false)
	}
	switch {
	case err != nil:
		return api.Upgrade{}, up.state.refuseUpgrade(err, dry)
	case dry:
		return u, nil
	}
	u.ID, u.State = "u"+strings.ToLower(rand.Text()[:12]), api.UpgradeRunning
	up.state.record(u)
	up.requests <- Request{checked, ctx.Done()} // cannot block, because of the busy flag
	return u, nil
}

// checkUpgrade checks this node and the new binary, and returns the expected result of an upgrade.
func (up *Upgrader) checkUpgrade(ctx context.Context) (u api.Upgrade, checked handover.Checked, err error) {
	carrier, err := up.carrier()
	if err != nil {
		return u, checked, err
	}
	if err := up.checkRollback(); err != nil {
		return u, checked, err
	}
	up.member.AwaitRegistration(ctx)
	if err := up.checkPause(); err != nil {
		return u, checked, fmt.Errorf("%w: %w", handover.ErrUnsupported, err)
	}
	program := up.state.process.program
	u = api.Upgrade{
		Node:    up.env.Node,
		State:   api.UpgradeChecked,
		Started: time.Now().UTC(),
		Program: program.Path,
		From:    up.env.Version,
	}
	request := upgradeCheckOf(up.env.Config())
	request.CommandSet = up.member.View().State.GetCommandSet()
	if checked, err = handover.Check(ctx, program, request); err != nil {
		return u, checked, err
	}
	others, tunnels := len(up.uncarriable(carrier)), carrier.Tunnels()
	u.To = checked.Release
	u.Carried = max(up.system.Conns()-others, 0)
	u.Closed = others + max(up.deps.Edge.Tunnels()-tunnels, 0)
	return u, checked, nil
}

// carrier returns the transport's Carrier, or explains why this node can never hand over.
func (up *Upgrader) carrier() (transport.Carrier, error) {
	carrier, err := up.deps.Edge.Carrier()
	switch p := up.state.process; {
	case !handover.Supported:
		return nil, fmt.Errorf("%w: it requires Linux, but the node runs on %s", handover.ErrUnsupported, runtime.GOOS)
	case p == nil:
		return nil, fmt.Errorf(`%w: the node was not started with "hawser serve"`, handover.ErrUnsupported)
	case p.program.Path == "":
		return nil, fmt.Errorf("%w: the path of the node's binary is unknown because /proc is not mounted",
			handover.ErrUnsupported)
	case err != nil:
		return nil, fmt.Errorf(`%w: edge.engine is "goroutine"`, handover.ErrUnsupported)
	}
	return carrier, nil
}
