package place

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/edge/transport"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Mover moves this node's sessions away as home.Mover says, and reports that to
// the cluster and the log.
type Mover struct {
	// Immutable.
	Self        string
	Incarnation func() uint64 // of this start
	System      *actors.System
	View        func() *ring.View
	Changed     func() <-chan struct{} // closed when View returns another one
	Loads       *Loads
	Within      func() time.Duration // cluster.move_within
	// Tunnels counts the clients that this node relays to their homes.
	Tunnels func() int
	Guests  func() []transport.Guest // the clients that other nodes relay here; nil: none
	Report  func(ctx context.Context, id string, t []*clusterv1.Transfer) error
	Leave   func(ctx context.Context) bool // reports to the cluster that the node has left; false: try again
	Log     *slog.Logger
	Unheard *conditions.Condition // progress of a rebalance

	Pending atomic.Int64                         // sessions still to be moved, and clients of others that still come through here
	Done    atomic.Int64                         // sessions moved since the node started
	Drained atomic.Int64                         // sessions moved by the drain under way, or by the one that the node left with
	Status  atomic.Pointer[clusterv1.MoveStatus] // for heartbeats; nil before the first step

	// Owned by Run.
	rules  *home.Mover[*actors.Conn]
	ring   *ring.View // of the step under way
	before home.Progress
	level  slog.Level // of the lines of a drain
	left   bool       // the cluster knows that the node is empty and gone
	asked  time.Time  // when that was last tried, in vain
}

// Run moves until ctx ends. While no session is to move it waits for the
// next one.
func (m *Mover) Run(ctx context.Context) {
	ticker := time.NewTicker(home.MoveStep)
	defer ticker.Stop()
	for {
		changed, now := m.Changed(), time.Now()
		v := m.View()
		m.step(ctx, v, now)
		step := ticker.C
		if !home.Works(v.State) {
			step = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-step:
		case <-changed:
		}
	}
}

// leaveEvery is the least time between two tries to tell a cluster without a
// leader that the node has left.
const leaveEvery = time.Second

func (m *Mover) step(ctx context.Context, v *ring.View, now time.Time) {
	if m.ring = v; m.rules == nil {
		m.rules = home.NewMover(m.Self, station{m.System, m})
	}
	record, before := v.Node(m.Self), m.before
	p := m.rules.Step(v, m.Incarnation(), now)
	m.before = p
	m.Pending.Store(int64(p.Pending))
	m.Drained.Store(int64(p.Drained))
	m.Done.Store(int64(p.Done))
	m.Status.Store(&clusterv1.MoveStatus{Waiting: uint32(p.Waiting), WaitMs: uint32(p.Wait.Milliseconds()), Rebalance: p.Shortfall.Rebalance, Shortfall: p.Shortfall.Reason})
	if p.Shortfall != before.Shortfall {
		m.Log.Warn("rebalance ended before the shares were reached", "node", m.Self, "rebalance", p.Shortfall.Rebalance, "reason", p.Shortfall.Reason)
	}
	if p.Drain != before.Drain {
		if before.Drain != "" {
			m.Log.Log(ctx, m.level, "drain has ended", "node", m.Self, "drain", before.Drain, "sessions", m.System.Conns())
		}
		m.left, m.asked, m.level = false, time.Time{}, slog.LevelInfo
		if record.GetDrain().GetLeave() {
			m.level = slog.LevelDebug // the process stops, and says so itself
		}
		if p.Drain != "" {
			m.Log.Log(ctx, m.level, "drain begins", "node", m.Self, "drain", p.Drain, "sessions", p.Pending, "reason", record.GetReason())
		}
	}
	if p.Leave && !m.left && now.Sub(m.asked) >= leaveEvery {
		m.asked, m.left = now, m.Leave(ctx)
	}
	if p.Rebalance != before.Rebalance && p.Rebalance != "" {
		m.Log.Info("rebalance begins", "node", m.Self, "rebalance", p.Rebalance)
	}
	if p.Report != nil {
		m.Unheard.Report(m.Report(ctx, p.Rebalance, p.Report))
	}
}

// station is the node of a home.Mover.
type station struct {
	*actors.System
	*Mover
}

var _ home.Station[*actors.Conn] = station{}

// Relayed implements home.Station.
func (s station) Relayed() int { return s.Tunnels() }

// Place implements home.Station.
func (s station) Place(tenant, session string) string {
	return s.Loads.destination(s.ring, tenant, session)
}

// Counted implements home.Station.
func (s station) Counted(node string) int { return s.Loads.counted(node) }

// Sessions implements home.Station.
func (s station) Sessions() int { return s.Loads.Own() }

// MoveWithin implements home.Station.
func (s station) MoveWithin() time.Duration { return s.Within() }

// RelayedHere implements home.Station.
func (s station) RelayedHere() (conns []*actors.Conn) {
	if s.Guests == nil {
		return nil
	}
	for _, guest := range s.Guests() {
		conns = append(conns, guest.Conn)
	}
	return conns
}

// Invite implements home.Station.
func (s station) Invite(c *actors.Conn, to string) {
	c.Invite(&clientv1.Move{Url: s.ring.Node(to).GetPublicUrl(), Node: to, WithinMs: uint32(s.Within().Milliseconds()), Reason: "rebalance"})
}

// Send implements home.Station: by the address of the node, or by the usual one where
// it has none.
func (s station) Send(c *actors.Conn, to, reason string) {
	c.Move(&clientv1.Move{Url: s.ring.Node(to).GetPublicUrl(), Node: to, WithinMs: uint32(s.Within().Milliseconds()), Reason: reason})
}

// Release implements home.Station.
func (s station) Release(c *actors.Conn) { c.Kick(cause.Shutdown, actors.DefaultRetryAfter) }
