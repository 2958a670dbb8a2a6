package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/edge/transport"
	"hawser/edge/transport/handover"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Time limits of the old process. Only the last two count toward the pause of the connections.
const (
	// announceTimeout limits the transfer of leadership and the announcement of the pause, which
	// may have to wait for the pause of another node.
	announceTimeout = 20 * time.Second
	// settleTimeout is how long TLS handshakes and closing handshakes may take to complete after
	// the node has stopped accepting.
	settleTimeout = time.Second
	settlePoll    = 5 * time.Millisecond
	// quiesceTimeout limits the wait for the actors, presence and the journal.
	quiesceTimeout = 3 * time.Second
	// appCallsTimeout is how long calls to the application API may take to complete.
	appCallsTimeout = 250 * time.Millisecond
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

// handOver prepares the node for its next binary. If it returns true, the node has released its
// client sockets, and must close its components and call finishHandover. Otherwise the upgrade has
// failed and the node is serving again.
func (n *Node) handOver(ctx context.Context, l listeners, r upgradeRequest) bool {
	select {
	case <-r.responded:
	case <-ctx.Done():
	}
	d := &departure{checked: r.checked, state: &handoverv1.Process{Program: n.upgrades.process.program.Path, ResumeSecret: n.upgrades.resumeSecret}}
	d.report, _ = n.LastUpgrade()
	d.report.Carried, d.report.Closed = 0, 0
	d.carrier, _ = n.carrier() // checkUpgrade has seen any error
	n.log.Info("upgrading in place", "node", n.member.Self, "program", d.report.Program, "from", d.report.From, "to", d.report.To)

	n.upgrades.leaving.Store(true)
	err := n.depart(ctx, l, d)
	if err == nil {
		n.upgrades.departure = d
		return true
	}
	closeKept(d.state)
	n.upgrades.leaving.Store(false)
	n.log.Error("upgrade failed; the old binary keeps serving", "node", n.member.Self, "err", err)
	d.report.State, d.report.Error = api.UpgradeFailed, err.Error()
	n.upgrades.busy.Store(false)
	n.upgrades.record(d.report)
	return false
}

// depart performs the steps of a handover that can be undone, and undoes them if one fails.
func (n *Node) depart(ctx context.Context, l listeners, d *departure) (err error) {
	if err := n.keepForNextProcess(l, d); err != nil {
		return err
	}
	d.report.Moved = n.moveUncarriable(ctx, d.carrier)
	if err := errors.Join(context.Cause(ctx), d.checked.Unchanged()); err != nil {
		return err
	}
	announce, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	if err := n.beginPause(announce); err != nil {
		return fmt.Errorf("cannot announce the pause to the cluster: %w", err)
	}
	n.upgrades.process.reportPause(true)
	resumeAccepting := d.carrier.PauseAccepting()
	defer resumeAccepting()
	closed := n.closeUncarriable(ctx, d.carrier)
	if err = n.checkRollback(); err == nil { // the steps since the first check may have taken minutes
		err = n.stopSessionChanges(ctx)
	}
	if err == nil {
		err = n.freeze(ctx, d, closed)
	}
	if err != nil {
		n.access.Gate.Open()
		n.cancelPause()
		n.upgrades.process.reportPause(false)
		return err
	}
	n.edge.Stop()
	return nil
}

// stopSessionChanges waits for the backend's changes to sessions that are in progress, and rejects
// further requests. A frozen connection could neither apply a change nor pass it on.
func (n *Node) stopSessionChanges(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quiesceTimeout)
	defer cancel()
	if err := n.access.Gate.Close(ctx); err != nil {
		return fmt.Errorf("cannot finish the changes to sessions that are in progress: %w", err)
	}
	return nil
}

// keepForNextProcess adds the node's listeners, binary and configuration to the state.
func (n *Node) keepForNextProcess(l listeners, d *departure) (err error) {
	cfg := n.currentConfig()
	cfg.Edge.MaxConnections = int(n.configuredMaxConns.Load())
	if d.state.PreviousConfig, err = encodeConfig(cfg); err != nil {
		return fmt.Errorf("cannot encode the configuration: %w", err)
	}
	running, err := handover.OpenRunning()
	if err != nil {
		return err
	}
	d.state.PreviousProgram = running
	for key, address := range cfg.ListenAddresses() {
		socket, _ := l.byKey[key].(syscall.Conn)
		if key == keyEdgeListen {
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
func (n *Node) freeze(ctx context.Context, d *departure, closed map[*actors.Conn]bool) error {
	quiesce, cancel := context.WithTimeout(ctx, quiesceTimeout)
	defer cancel()
	pausedAt := time.Now()
	sockets := d.carrier.Freeze()
	n.abandonUncarried(sockets.Conns(), closed)
	d.report.Closed = len(closed)
	err := n.quiesceCluster(quiesce, func(ctx context.Context) (err error) {
		d.actors, err = n.system.Quiesce(ctx)
		return err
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
	d.report.Closed += n.edge.Tunnels()
	d.state.Sockets = sockets.Export(func(c *actors.Conn) (uint32, bool) {
		record, ok := d.actors.Carry(c)
		if ok {
			d.report.Carried++
		} else {
			d.report.Closed++
		}
		return record, ok
	})
	d.actors.Commit()
	sockets.Release()
	endStep(d.state, "sockets")
	return nil
}

// closeApp closes the application API. During a handover, it waits only briefly for calls in
// progress, because the clients are paused.
func (n *Node) closeApp(ctx context.Context) error {
	if n.upgrades.departure != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, appCallsTimeout)
		defer cancel()
	}
	return n.app.Close(ctx)
}

// closeActors closes the actor system. During a handover, it exports the system instead. NATS and
// presence are closed by then, so the export includes the last messages that they have delivered.
func (n *Node) closeActors(ctx context.Context) error {
	d := n.upgrades.departure
	if d == nil {
		return n.system.Close(ctx)
	}
	endStep(d.state, "close")
	d.state.Actors, d.err = d.actors.Export(ctx)
	endStep(d.state, "export")
	return d.err
}

// finishHandover completes the state after the node's components have been closed, and returns
// ErrHandover. The stop argument is true if the node was asked to stop in the meantime.
func (n *Node) finishHandover(stop bool) error {
	d := n.upgrades.departure
	var clusterErr, reportErr error
	d.state.Cluster, clusterErr = n.exportCluster()
	d.state.Upgrade, reportErr = json.Marshal(d.report)
	if err := errors.Join(d.err, clusterErr, reportErr); err != nil {
		return fmt.Errorf("node: cannot export the state for the upgrade: %w", err)
	}
	d.state.Outcomes, d.state.Stop = n.upgrades.stats().Outcomes, stop
	n.upgrades.process.putState(d.state, d.checked)
	n.log.Info("starting the new binary", "node", n.member.Self, "connections", d.report.Carried)
	endStep(d.state, "leave")
	return ErrHandover
}
