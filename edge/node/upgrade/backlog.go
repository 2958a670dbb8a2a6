package upgrade

import (
	"context"
	"time"

	"hawser/cluster/fabric/live"
	"hawser/cluster/ring"
	"hawser/proto/support/ticks"
)

// This file deals with the publications without history and the direct messages that are sent during the pause.

// The carried connections are being served during these waits, but new ones are not accepted.
const (
	// restoreTimeout limits the wait for the imported subscriptions.
	restoreTimeout = 5 * time.Second
	// replayTimeout limits the transfer of the messages. It allows for a sender that is itself paused for an upgrade.
	replayTimeout = 10 * time.Second
)

// startBacklog makes sure that the next process can get the messages for the frozen connections.
func (up *Upgrader) startBacklog(d *departure) {
	defer endStep(d.state, "backlog")
	up.deps.Fabric.Absence().BeginPause(ring.ExemptUntil(time.Unix(0, d.state.GetPausedAt())))
	ctx, cancel := context.WithTimeout(up.env.Life.Killed(), quiesceTimeout)
	defer cancel()
	if err := up.deps.Fabric.BeginPause(ctx, up.recipients); err != nil {
		up.env.Log.Warn("cannot buffer the messages of the pause on another node", "node", up.env.Node, "err", err)
	}
}

func (up *Upgrader) recipients() (sessions []live.Direct) {
	sessions = make([]live.Direct, 0, up.system.Conns())
	up.system.EachRecipient(func(tenant, session, user string) {
		sessions = append(sessions, live.Direct{Tenant: tenant, Session: session, User: user})
	})
	return sessions
}

// replayBacklog delivers the messages of the pause, and notifies the clients if some may be missing.
func (up *Upgrader) replayBacklog(ctx context.Context) {
	up.awaitSubscriptions(ctx, restoreTimeout)
	ctx, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	if err := up.deps.Fabric.EndPause(ctx, up.recipients, !up.system.IsRestoring()); err != nil {
		up.env.Log.Warn("publications without history and direct messages may have been lost during the upgrade; notifying clients",
			"node", up.env.Node, "err", err)
		up.system.ReportInterruption()
	}
}

// awaitSubscriptions waits until the other nodes know of the imported subscriptions, unless NATS is down.
func (up *Upgrader) awaitSubscriptions(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = ticks.Await(ctx, clusterPoll, func() bool {
		return !up.system.IsRestoring() || !up.deps.Fabric.Connected()
	}) // on timeout, the subscriptions are restored in the background
}
