package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/detector"
	"hawser/cluster/fabric/absence"
	"hawser/cluster/membership"
	"hawser/edge/node/messaging"
	"hawser/proto/support/lateness"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
)

// This file contains the cluster's side of a handover. To the other nodes, a handover is a
// short pause of a node that keeps its incarnation, its journal segment and its members.
//
// The old process calls checkPause, beginPause and quiesceCluster. It then either calls
// cancelPause, or closes its components and calls exportCluster. The new process calls
// inheritCluster before it opens its components, awaitCluster before it imports the connections,
// and resumeCluster afterward.

const (
	// clusterWait limits how long awaitCluster delays the connections.
	clusterWait = 3 * time.Second
	clusterPoll = time.Millisecond
	// cancelWait limits how long cancelPause waits for the leader.
	cancelWait = time.Second
	// servingPoll is how often repeatWhileBehind checks whether the node serves.
	servingPoll = 100 * time.Millisecond

	// settleWait is how long a new process may take to pass its first health check before its
	// clients are told that it is degraded.
	settleWait = clusterWait + 2*time.Second
)

// checkPause returns an error that explains why the node cannot pause now, or nil if it can.
func (up *Upgrader) checkPause() error {
	if err := up.deps.Member.DrainErr(); err != nil {
		return err
	}
	if task := up.deps.BackupTask(); task != "" {
		return fmt.Errorf("a %s is running", task)
	}
	return cmp.Or(up.member.CheckPause(), up.deps.Fabric.Role().CheckPause())
}

// beginPause gives up the node's leader roles and tells the cluster not to evict the node for
// ring.MaxPause. The node keeps serving. If beginPause fails, no pause is in effect.
func (up *Upgrader) beginPause(ctx context.Context) error {
	if err := up.checkPause(); err != nil {
		return err
	}
	err := up.member.Pause(ctx)
	if err == nil && !up.deps.Fabric.Absence().AwaitCommand() { // the next process assumes that nothing was missed
		err = absence.ErrBehind
	}
	if err != nil {
		up.withdrawPause()
		return err
	}
	up.announcePause(detector.Paused, "replacing the process; connections stay open")
	if err := up.deps.Fabric.HandOverLeaders(ctx, up.otherNodes(), messaging.StepDownWait); err != nil {
		// The other servers elect a leader when this one stops.
		up.env.Log.Info("cannot hand over the JetStream leadership before the upgrade", "node", up.env.Node, "err", err)
	}
	return nil
}

// repeatWhileBehind repeats an attempt to begin the pause that has failed because the node was behind. The node has
// just reached the leader, so it has probably lost its lease only because it or a core node was late. Between the
// attempts, it waits until the node serves again.
func repeatWhileBehind(ctx context.Context, serves func() bool, attempt func() error) error {
	ctx, cancel := context.WithTimeout(ctx, lateness.Extend(announceTimeout, true))
	defer cancel()
	for {
		err := attempt()
		if !errors.Is(err, absence.ErrBehind) {
			return err
		}
		if !ticks.Sleep(ctx, servingPoll) || ticks.Await(ctx, servingPoll, serves) != nil {
			return err
		}
	}
}

// otherNodes returns the other nodes that may be running.
func (up *Upgrader) otherNodes() (ids []string) {
	for _, n := range up.member.View().State.GetNodes() {
		if n.GetId() != up.env.Node && !membership.HasGone(n) {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}

// quiesceCluster stops presence events, calls quiesceActors, and writes the rest of the
// journal. Afterward, the journal handles of the connections can be exported. If
// quiesceCluster fails, the caller must resume the actors and call cancelPause.
func (up *Upgrader) quiesceCluster(ctx context.Context, quiesceActors func(context.Context) error) error {
	began := time.Now()
	if err := up.deps.Presence.Suspend(ctx); err != nil {
		return fmt.Errorf("presence: %w", err)
	}
	if err := quiesceActors(ctx); err != nil {
		return err
	}
	if j := up.deps.Journal; j != nil {
		if err := j.Suspend(ctx); err != nil {
			return err
		}
	}
	up.quiescedAt.Store(began.UnixMicro())
	up.deps.Fabric.ExportOnClose(true)
	return nil
}

// cancelPause undoes beginPause and quiesceCluster. The actors must already have resumed.
func (up *Upgrader) cancelPause() {
	up.quiescedAt.Store(0)
	up.resumeParts()
	up.withdrawPause()
	up.announcePause(detector.Resumed, "the upgrade was canceled; the old process continues")
}

func (up *Upgrader) withdrawPause() {
	ctx, cancel := context.WithTimeout(up.env.Life.Killed(), cancelWait)
	defer cancel()
	up.member.CancelPause(ctx)
}

func (up *Upgrader) resumeParts() {
	up.deps.Fabric.ExportOnClose(false)
	if j := up.deps.Journal; j != nil {
		j.Resume()
	}
	up.deps.Presence.Resume()
}

func (up *Upgrader) announcePause(kind detector.Kind, reason string) {
	up.deps.Member.Announce(detector.Event{Kind: kind, Node: up.env.Node, Reason: reason})
}

// exportCluster returns the state for inheritCluster. It must be called after the components
// have been closed.
func (up *Upgrader) exportCluster() ([]byte, error) {

	state := &pausev1.State{
		QuiescedUs: up.quiescedAt.Load(),
		StartedMs:  up.state.StartTime().UnixMilli(),
		Probing:    up.deps.HasProbe,
	}
	if state.QuiescedUs == 0 {
		return nil, errors.New("node: the cluster state cannot be exported because the node has not paused")
	}
	state.HeartbeatSeq = up.deps.Control.HeartbeatSeq()
	state.Presence = up.deps.Presence.Export()
	state.Server = up.deps.Fabric.Export()
	state.Replay = up.deps.Fabric.ExportReplay()
	state.BroadcastCursors = up.deps.Cursors()
	if j := up.deps.Journal; j != nil {
		state.Journal = j.Export()
	}
	return proto.Marshal(state)
}

// awaitCluster waits until subscriptions and history reads can be expected to succeed, or
// until clusterWait has elapsed.
func (up *Upgrader) awaitCluster(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, clusterWait)
	defer cancel()
	_ = ticks.Await(ctx, clusterPoll, func() bool {
		return up.deps.Fabric.Ready() == nil && up.deps.Fabric.HistoryReady() == nil
	}) // on timeout, the node continues degraded
}

// resumeCluster is called after all connections have been imported. It releases what the
// previous process held for any other connections, and restarts presence events.
func (up *Upgrader) resumeCluster() {

	up.resumeParts()
	took := time.Since(time.UnixMicro(up.state.inherited.GetQuiescedUs()))
	up.announcePause(detector.Resumed,
		fmt.Sprintf("running %s after a pause of %v", up.env.Version, took.Round(time.Millisecond)))
}
