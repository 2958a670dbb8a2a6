package placing

import (
	"context"
	"time"

	"hawser/actors"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/sessions/place"
	"hawser/edge/transport"
	"hawser/proto/support/conditions"
)

// Moves moves the sessions that belong on other nodes, after a change of the ring or of a pool.
type Moves struct {
	mover *place.Mover
	guide *place.Guide
	pools *place.PoolMover
}

var (
	_ component.Runner            = (*Moves)(nil)
	_ component.HeartbeatReporter = (*Moves)(nil)
)

// NewMoves returns the component that moves the sessions of the given actor system.
func (pl *Placement) NewMoves(system *actors.System) *Moves {
	m := new(Moves)
	pl.loads.LocalSessions, pl.loads.HasSession = func() int { return system.Stats().Sessions }, system.HasSession
	m.mover = &place.Mover{
		Self:        pl.env.Node,
		Incarnation: pl.deps.Member.Incarnation,
		System:      system,
		View:        pl.deps.Member.View,
		Changed:     pl.deps.Member.Changed,
		Loads:       pl.loads,
		Within:      func() time.Duration { return pl.env.Config().Cluster.MoveWithin },
		Report:      pl.deps.Member.ReportRebalance,
		Leave:       pl.deps.Member.ReportLeft,
		Log:         pl.env.Log,
		ReportFailure: pl.env.Conditions.New(conditions.Kind{
			Began: "cannot report rebalance progress to the leader",
			Grace: conditions.DefaultGrace,
		}, "node", pl.env.Node),
		Tunnels: func() int { return pl.deps.Edge().Tunnels() },
		Guests:  func() []transport.Guest { return pl.deps.Edge().Guests() },
	}
	m.guide = &place.Guide{Self: pl.env.Node, View: pl.deps.Member.View, Loads: pl.loads, Guests: m.mover.Guests, Within: m.mover.Within}
	m.pools = &place.PoolMover{Self: pl.env.Node, System: system, View: pl.deps.Member.View, Loads: pl.loads, Within: m.mover.Within}
	return m
}

// Pending returns the number of sessions that are waiting to move.
func (m *Moves) Pending() int64 { return m.mover.Pending.Load() }

// Done returns the number of sessions that have moved.
func (m *Moves) Done() int64 { return m.mover.Done.Load() }

// Run implements component.Runner.
func (m *Moves) Run(ctx context.Context) {
	component.RunAll(ctx, m.mover.Run, m.guide.Run, m.pools.Run)
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (m *Moves) ReportHeartbeat(h *membership.HeartbeatStats) {
	h.MovesPending, h.MovesDone, h.MoveStatus = m.mover.Pending.Load(), m.mover.Drained.Load(), m.mover.Status.Load()
}
