package fabric

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/fabric/unnumbered"
	livev1 "hawser/proto/support/live/v1"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
)

// This file ensures that a node misses no messages during an in-place upgrade. The next process fetches the messages
// of the pause from their origins. If some messages have no origin, another node records them
// instead. See package unnumbered. If backends on external NATS have never sent such a message, the node does both, so
// that it depends on the other node only for a backend's first messages.

const (
	// pausePoll is how often a closing node checks the paused nodes.
	pausePoll = 10 * time.Millisecond
	// streamsWait is how long a pause waits to learn whether a backend's stream republishes messages. Without a
	// response, it uses a stand-in.
	streamsWait = 500 * time.Millisecond
)

// The reasons why messages of a pause can be missing, apart from those of the parts.
var (
	errNoBacklog   = errors.New("the previous process did not prepare for the pause")
	errNotRestored = errors.New("the subscriptions were not restored in time")
)

// A pause holds what the fabric passes to the node's next process.
type pause struct {
	exportsOnClose atomic.Bool
	keepsSender    atomic.Bool                    // the next process continues as the origin of this node's messages
	server         atomic.Pointer[pausev1.Server] // set by shutdown if exportsOnClose is true
	plan           atomic.Pointer[pausev1.Replay] // set by BeginPause, and completed by shutdown
}

// ExportOnClose sets whether Close saves the state of the embedded server for Export.
func (f *Fabric) ExportOnClose(on bool) { f.pause.exportsOnClose.Store(on) }

// Export returns the state for Config.Inherited. It must be called after Close. It returns nil
// if NATS is external.
func (f *Fabric) Export() *pausev1.Server { return f.pause.server.Load() }

// BeginPause prepares for the node's next process to call EndPause. It must be called before Close, when the node's
// subscriptions and sessions no longer change. Each element of the list names one session and its user, if any.
// After an error, the next process reports a loss.
func (f *Fabric) BeginPause(ctx context.Context, list func() []live.Direct) error {
	plan := &pausev1.Replay{Process: f.endpoint.Process, Unneeded: f.isAlone()}
	plan.ScopesIds = f.plainIDs.Remaining(time.Now()) == 0
	defer f.pause.plan.Store(plan)
	if plan.Unneeded {
		return nil
	}
	f.pause.keepsSender.Store(true)
	var err error
	if plan.HasSubstitute, err = f.entry.HandOver(ctx); err != nil {
		f.cfg.Logger.Warn("no other node has taken over the forwarding; NATS messages that need it are lost during the upgrade",
			"err", err)
	}
	asking, cancel := context.WithTimeout(ctx, streamsWait)
	defer cancel()
	if f.live.RepairsAll(asking) {
		f.live.BeginPause()
		f.peers.Wake()
		return nil
	}
	sessions := list()
	if f.IsExternal() && !f.live.HasUnnumbered() {
		f.live.BeginPause()
		f.peers.Wake()
		f.replay.StartSupplement(ctx, f.role.Cluster(), plan, sessions)
		return nil
	}
	plan.Unneeded = len(sessions) == 0
	if plan.Unneeded {
		return nil
	}
	return f.replay.Start(ctx, f.role.Cluster(), plan, sessions)
}

// isAlone reports whether nothing can be published while this node is not running.
func (f *Fabric) isAlone() bool {
	if core.ServerOf(f.role) == nil || len(core.ServerOf(f.role).Routes()) > 0 {
		return false
	}
	return f.cfg.Members == nil || len(f.cfg.Members()) == 0
}

// leave tells the other nodes that the process is ending.
func (f *Fabric) leave(ctx context.Context) {
	if f.pause.keepsSender.Load() {
		f.peers.leave(ctx)
		return
	}
	f.live.Leave()
	f.peers.leave(ctx)
	f.servePausedPeers(ctx)
}

// servePausedPeers keeps a closing node available until the paused nodes have fetched its last messages.
func (f *Fabric) servePausedPeers(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-2*leaveWait)) // for the rest of the shutdown
		defer cancel()
	}
	_ = ticks.Await(ctx, pausePoll, func() bool { // otherwise, those nodes warn their clients
		f.peers.Observe()
		return !f.peers.State().AwaitsCatchUp
	})
}

// confirmLastMessages closes the lanes before the control connection, so that the node can respond to every
// direct message that it delivers. The next process does not deliver those again, so their senders would
// otherwise be told that the recipient is gone.
func (f *Fabric) confirmLastMessages(ctx context.Context) {
	for _, n := range f.endpoint.Lanes {
		n.Link.Close()
	}
	if f.endpoint.DrainLanes(ctx) == nil {
		_ = f.endpoint.Control.Flush(ctx) // the messages are delivered in any case
	}
}

// completePlan is called at the end of the shutdown.
func (f *Fabric) completePlan(positions []*livev1.Progress) {
	if plan := f.pause.plan.Load(); plan != nil {
		plan.Lanes = positions
		if f.pause.keepsSender.Load() {
			plan.Sender = f.live.ExportSender()
		}
		if !plan.Incomplete {
			// The positions are already past a message that the Receiver has dropped, so nobody would fetch it.
			plan.Incomplete = f.live.TakeLosses() != nil || f.absence.HasDropped()
		}
	}
}

// ExportReplay returns the state for Config.Replay, or nil if BeginPause has not been called. It must be
// called after Close.
func (f *Fabric) ExportReplay() *pausev1.Replay { return f.pause.plan.Load() }

// importPause continues from Config.Replay. No message without history is then delivered before EndPause.
func (f *Fabric) importPause() {
	plan := f.cfg.Replay
	if plan == nil {
		return
	}
	f.pause.keepsSender.Store(plan.Sender != nil) // a rollback passes it on again
	f.holdsBackends.Store(true)
	if !plan.ScopesIds {
		f.plainIDs.Extend(time.Now(), streams.DuplicateWindow)
	}
	if len(plan.Lanes) > 0 {
		f.live.Import(plan.Lanes)
	}
	if needsReplay(plan) {
		f.replay.Delay(plan)
	}
}

// needsReplay reports whether the next process cannot rely on fetching alone.
func needsReplay(plan *pausev1.Replay) bool { return len(plan.Lanes) == 0 || plan.StandIn != "" }

// EndPause delivers the publications without history and the direct messages of the pause, followed by those that
// have arrived since Open. The list is as for BeginPause. isRestored states whether the Receiver has restored all
// subscriptions of the previous process.
//
// An error explains why messages may be missing. If they are known to be, live.Delivery.TakeLosses reports that too.
func (f *Fabric) EndPause(ctx context.Context, list func() []live.Direct, isRestored bool) (err error) {
	plan := f.cfg.Replay
	if plan == nil {
		return errNoBacklog
	}
	f.pause.keepsSender.Store(false)
	plan.Sender = nil // releases the memory
	if len(plan.Lanes) > 0 {
		err = f.live.CatchUp(ctx)
		f.peers.Wake()
	}
	if needsReplay(plan) {
		err = errors.Join(err, f.replay.Finish(ctx, f.role.Cluster(), plan, list()))
	}
	switch {
	case !isRestored:
		err = errNotRestored
	case plan.Incomplete:
		err = unnumbered.ErrInterrupted
	default:
		return err
	}
	f.live.RecordLossOfAll()
	return err
}

// AdmitBackends lets backends log in to the embedded server after an upgrade. They send what they have buffered
// as soon as they reconnect, so the subscriptions must have been restored, and Config.Forward must be up to date.
func (f *Fabric) AdmitBackends(ctx context.Context) {
	if f.holdsBackends.Load() {
		f.entry.AwaitRoutes(ctx)
		f.holdsBackends.Store(false)
		f.peers.Observe()
	}
}
