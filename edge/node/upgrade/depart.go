package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/edge/node/drain"
	"hawser/edge/node/machine"
	"hawser/edge/transport"
	"hawser/edge/transport/handover"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Time limits of the old process. Only the last two count toward the pause of the connections.
const (
	// writesTimeout limits the wait for the clients' writes that have gone to the backend. It covers a hook
	// request with the default timeout, including its longest wait in the queue.
	writesTimeout = 10 * time.Second
	// announceTimeout limits the transfer of leadership and the announcement of the pause, which
	// may have to wait for the pause of another node.
	announceTimeout = 20 * time.Second
	// callsTimeout is how long the calls of the application API may take to complete.
	callsTimeout = 3 * time.Second
	// settleTimeout is how long TLS handshakes and closing handshakes may take to complete after
	// the node has stopped accepting. Each command of an event stream needs a handshake, so it must
	// allow for a slow link. It also delays the commands in the accept queue, whose SDKs wait 5 seconds.
	settleTimeout = 2 * time.Second
	settlePoll    = 5 * time.Millisecond
	// suspendTimeout limits the wait for the nodes that relay clients from or to this node.
	suspendTimeout = 2 * time.Second
	// quiesceTimeout limits the wait for the actors, presence and the journal.
	quiesceTimeout = 3 * time.Second
)

// departure is a handover in the old process.
type departure struct {
	checked handover.Checked
	carrier transport.Carrier
	report  api.Upgrade
	state   *handoverv1.Process
	actors  *actors.Handover // nil until the actors have been quiesced
	err     error            // the result of exporting the actors
}

// HandOver prepares the node for its next binary. If it returns true, the node has released its
// client sockets, and must close its components and call Finish. Otherwise the upgrade has
// failed and the node is serving again.
func (up *Upgrader) HandOver(ctx context.Context, r Request) bool {
	select {
	case <-r.responded:
	case <-ctx.Done():
	}
	d := &departure{
		checked: r.checked,
		state:   &handoverv1.Process{Program: up.state.process.program.Path, ResumeSecret: up.state.resumeSecret},
	}
	d.report, _ = up.LastUpgrade()
	d.report.Carried, d.report.Closed = 0, 0
	d.carrier, _ = up.carrier() // checkUpgrade has seen any error
	up.env.Log.Info("upgrading in place",
		"node", up.env.Node, "program", d.report.Program, "from", d.report.From, "to", d.report.To)

	up.state.leaving.Store(true)
	err := up.depart(ctx, d)
	if err == nil {
		up.state.departure = d
		return true
	}
	closeKept(d.state)
	up.deps.App.Resume()
	up.state.leaving.Store(false)
	up.env.Log.Error("upgrade failed; the old binary keeps serving", "node", up.env.Node, "err", err)
	d.report.State, d.report.Error = api.UpgradeFailed, err.Error()
	up.busy.Store(false)
	up.state.record(d.report)
	return false
}

// depart performs the steps of a handover that can be undone, and undoes them if one fails.
func (up *Upgrader) depart(ctx context.Context, d *departure) (err error) {
	if err := up.keepForNextProcess(d); err != nil {
		return err
	}
	up.deps.Fabric.Role().HandOffClients(ctx)
	d.report.Moved = up.moveUncarriable(ctx, d.carrier)
	up.deps.App.EndKeepAlive(ctx)
	up.deps.Fabric.Role().HandOffClients(ctx) // some may have returned if the previous steps took minutes
	var resumeWrites func()
	err = repeatWhileBehind(ctx, up.deps.Fabric.Absence().Serves, func() (err error) {
		resumeWrites = up.system.PauseWrites()
		if err = up.announce(ctx, d); err != nil {
			resumeWrites()
		}
		return err
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			resumeWrites()
		}
	}()
	up.state.process.reportPause(true)
	calls, cancel := context.WithTimeout(ctx, callsTimeout)
	defer cancel()
	up.deps.App.Pause(calls)
	resumeAccepting := d.carrier.PauseAccepting()
	defer resumeAccepting()
	closed := up.closeUncarriable(ctx, d.carrier)
	if len(closed) > 0 { // their paused writes have started, and freeze fails if they do not finish
		_ = up.finishWrites(ctx, settleTimeout)
	}
	if err = up.checkRollback(); err == nil { // the steps since the first check may have taken minutes
		err = up.stopSessionChanges(ctx)
	}
	if err == nil {
		err = up.freeze(ctx, d, closed)
	}
	if err != nil {
		up.deps.Access.Gate.Open()
		up.cancelPause()
		up.state.process.reportPause(false)
		return err
	}
	up.deps.Edge.Stop()
	up.startBacklog(d)
	return nil
}

// announce begins the pause once the clients' writes have finished.
func (up *Upgrader) announce(ctx context.Context, d *departure) error {
	if err := up.finishWrites(ctx, writesTimeout); err != nil {
		return err
	}
	if err := errors.Join(context.Cause(ctx), d.checked.Unchanged()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	if err := up.beginPause(ctx); err != nil {
		return fmt.Errorf("cannot announce the pause to the cluster: %w", err)
	}
	return nil
}

// finishWrites waits for the writes that have gone to the backend, whose responses the next process could not
// receive. An RPC may outlast the wait, because its client is told. A publication or an update must not.
func (up *Upgrader) finishWrites(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, deciding := drain.AwaitWrites(ctx, up.system); deciding > 0 {
		return fmt.Errorf("the backend has not finished the publications or updates of %d connections; "+
			"try again when its hooks respond faster", deciding)
	}
	return nil
}

// stopSessionChanges waits for the backend's changes to sessions that are in progress, and rejects
// further requests. A frozen connection could neither apply a change nor pass it on.
func (up *Upgrader) stopSessionChanges(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quiesceTimeout)
	defer cancel()
	if err := up.deps.Access.Gate.Close(ctx); err != nil {
		return fmt.Errorf("cannot finish the changes to sessions that are in progress: %w", err)
	}
	up.deps.Access.Save() // the lifetimes of tokens are otherwise saved only periodically
	return nil
}

// keepForNextProcess adds the node's listeners, binary and configuration to the state.
func (up *Upgrader) keepForNextProcess(d *departure) (err error) {
	cfg := up.deps.Configured()
	if d.state.PreviousConfig, err = encodeConfig(cfg); err != nil {
		return fmt.Errorf("cannot encode the configuration: %w", err)
	}
	running, err := handover.OpenRunning()
	if err != nil {
		return err
	}
	d.state.PreviousProgram = running
	for key, address := range cfg.ListenAddresses() {
		socket, _ := up.deps.Listeners.ByKey[key].(syscall.Conn)
		if key == machine.KeyEdgeListen {
			socket = d.carrier.Listener() // the engine may have replaced the descriptor
		}
		if socket == nil {
			continue // the NATS ports and the peer port are opened again
		}
		fd, err := handover.Duplicate(socket)
		if err != nil {
			return fmt.Errorf("cannot keep %s open: %w", key, err)
		}
		d.state.Listeners = append(d.state.Listeners, &handoverv1.Listener{Fd: fd, Key: key, Address: address})
	}
	return nil
}

// closeKept closes the descriptors that keepForNextProcess has added to a state.
func closeKept(state *handoverv1.Process) {
	for _, l := range state.GetListeners() {
		handover.Close(l.GetFd())
	}
	if fd := state.GetPreviousProgram(); fd != 0 {
		handover.Close(fd)
	}
}

// freeze stops the sockets and the actors, and releases the sockets. If it fails, both are running
// again. The last argument holds the connections that have been closed so far.
func (up *Upgrader) freeze(ctx context.Context, d *departure, closed map[*actors.Conn]bool) error {
	pausedAt := time.Now()
	suspend, cancel := context.WithTimeout(ctx, suspendTimeout)
	defer cancel()
	sockets := d.carrier.Freeze(suspend)
	quiesce, cancel := context.WithTimeout(ctx, quiesceTimeout+actors.WriteSettleTime)
	defer cancel()
	up.abandonUncarried(sockets.Conns(), closed)
	d.report.Closed = len(closed)
	err := up.quiesceCluster(quiesce, func(ctx context.Context) (err error) {
		if d.actors, err = up.system.Quiesce(ctx); err != nil || !d.actors.HasWriters() {
			return err
		}
		return up.finishWrites(ctx, 0)
	})
	if err != nil {
		if d.actors != nil {
			d.actors.Resume()
		}
		sockets.Thaw()
		d.report.PauseMs = time.Since(pausedAt).Milliseconds()
		return fmt.Errorf("cannot pause the node: %w", err)
	}
	d.state.PausedAt = pausedAt.UnixNano()
	endStep(d.state, "quiesce")
	closedRelays := sockets.Export(d.state, func(c *actors.Conn) (uint32, bool) {
		record, ok := d.actors.Carry(c)
		if ok {
			d.report.Carried++
		} else {
			d.report.Closed++
		}
		return record, ok
	})
	d.report.Closed += closedRelays
	d.actors.Commit()
	sockets.Release()
	endStep(d.state, "sockets")
	return nil
}

// Finish completes the state after the node's components have been closed, and returns
// ErrHandover. The stop argument is true if the node was asked to stop in the meantime.
func (up *Upgrader) Finish(stop bool) error {
	d := up.state.departure
	var clusterErr, reportErr error
	d.state.Cluster, clusterErr = up.exportCluster()
	d.state.Upgrade, reportErr = json.Marshal(d.report)
	if err := errors.Join(d.err, clusterErr, reportErr); err != nil {
		return fmt.Errorf("node: cannot export the state for the upgrade: %w", err)
	}
	d.state.Outcomes, d.state.Stop = up.state.stats().Outcomes, stop
	up.state.process.putState(d.state, d.checked)
	up.env.Log.Info("starting the new binary", "node", up.env.Node, "connections", d.report.Carried)
	endStep(d.state, "leave")
	return ErrHandover
}
