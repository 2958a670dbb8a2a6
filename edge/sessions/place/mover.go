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

// Mover moves sessions off this node according to the rules in home.Mover. It logs its
// progress and also reports it to the cluster.
type Mover struct {
	// Immutable.
	Self        string
	Incarnation func() uint64 // returns the node's current incarnation number (restart count)
	System      *actors.System
	View        func() *ring.View
	Changed     func() <-chan struct{} // returns a channel that is closed when the ring changes
	Loads       *Loads
	Within      func() time.Duration // returns the cluster.move_within setting
	// Tunnels returns the number of clients that this node relays to their home nodes.
	Tunnels       func() int
	Guests        func() []transport.Guest // clients that other nodes relay to this node; may be nil
	Report        func(ctx context.Context, id string, t []*clusterv1.Transfer) error
	Leave         func(ctx context.Context) bool // tells the cluster that this node has left the ring; returns false if the call must be retried
	Log           *slog.Logger
	ReportFailure *conditions.Condition // logs failures to report rebalance progress

	Pending atomic.Int64                         // number of sessions that still have to move, plus the number of clients still relayed through this node
	Done    atomic.Int64                         // sessions moved since the node started
	Drained atomic.Int64                         // number of sessions moved off this node by the current drain, or by the last drain if the node has left the ring
	Status  atomic.Pointer[clusterv1.MoveStatus] // progress of the session moves, sent with heartbeats; nil until Run first updates it

	// The following fields are used only by the Run goroutine.
	rules     *home.Mover[*actors.Conn]
	ring      *ring.View // placement ring that the current call to step is using
	previous  home.Progress
	level     slog.Level // log level for drain messages
	hasLeft   bool       // whether the cluster has recorded that this node has no sessions and has left the ring
	lastLeave time.Time  // time of the last call to Leave
}

// Run moves sessions until ctx is done. While no drain or rebalance is in progress, it
// waits for the placement ring to change.
func (m *Mover) Run(ctx context.Context) {
	ticker := time.NewTicker(home.MoveStep)
	defer ticker.Stop()
	for {
		changed, v := m.Changed(), m.View()
		m.step(ctx, v, time.Now())
		step := ticker.C
		if !home.HasMoves(v.State) {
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

// leaveRetryInterval is the minimum time between attempts to report that the node has left
// the placement ring. The report fails while the cluster has no leader.
const leaveRetryInterval = time.Second

func (m *Mover) step(ctx context.Context, v *ring.View, now time.Time) {
	if m.ring = v; m.rules == nil {
		m.rules = home.NewMover(m.Self, moverHost{m.System, m})
	}
	record, before := v.Node(m.Self), m.previous
	p := m.rules.Step(v, m.Incarnation(), now)
	m.previous = p
	m.Pending.Store(int64(p.Pending))
	m.Drained.Store(int64(p.Drained))
	m.Done.Store(int64(p.Done))
	m.Status.Store(&clusterv1.MoveStatus{Waiting: uint32(p.Waiting), WaitMs: uint32(p.Wait.Milliseconds()), Rebalance: p.Shortfall.Rebalance, Shortfall: p.Shortfall.Reason})
	if p.Shortfall != before.Shortfall {
		m.Log.Warn("rebalance ended before each node reached its target share of sessions", "node", m.Self, "rebalance", p.Shortfall.Rebalance, "reason", p.Shortfall.Reason)
	}
	if p.Drain != before.Drain {
		if before.Drain != "" {
			m.Log.Log(ctx, m.level, "drain ended", "node", m.Self, "drain", before.Drain, "sessions", m.System.Conns())
		}
		m.hasLeft, m.lastLeave, m.level = false, time.Time{}, slog.LevelInfo
		if record.GetDrain().GetLeave() {
			m.level = slog.LevelDebug // the shutdown code logs its own messages
		}
		if p.Drain != "" {
			m.Log.Log(ctx, m.level, "drain started", "node", m.Self, "drain", p.Drain, "sessions", p.Pending, "reason", record.GetReason())
		}
	}
	if p.Leave && !m.hasLeft && now.Sub(m.lastLeave) >= leaveRetryInterval {
		m.lastLeave, m.hasLeft = now, m.Leave(ctx)
	}
	if p.Rebalance != before.Rebalance && p.Rebalance != "" {
		m.Log.Info("rebalance started", "node", m.Self, "rebalance", p.Rebalance)
	}
	if p.Report != nil {
		m.ReportFailure.Report(m.Report(ctx, p.Rebalance, p.Report))
	}
}

// moverHost adapts this node to the home.MoverHost interface.
type moverHost struct {
	*actors.System
	*Mover
}

var _ home.MoverHost[*actors.Conn] = moverHost{}

// Relayed implements home.MoverHost.
func (s moverHost) Relayed() int { return s.Tunnels() }

// Place implements home.MoverHost.
func (s moverHost) Place(tenant, session string) string {
	return s.Loads.drainDestination(s.ring, tenant, session)
}

// Counted implements home.MoverHost.
func (s moverHost) Counted(node string) int { return s.Loads.reportedSessions(node) }

// Sessions implements home.MoverHost.
func (s moverHost) Sessions() int { return s.Loads.LocalSessions() }

// MoveWithin implements home.MoverHost.
func (s moverHost) MoveWithin() time.Duration { return s.Within() }

// RelayedHere implements home.MoverHost.
func (s moverHost) RelayedHere() (conns []*actors.Conn) {
	if s.Guests == nil {
		return nil
	}
	for _, guest := range s.Guests() {
		conns = append(conns, guest.Conn)
	}
	return conns
}

// Invite implements home.MoverHost.
func (s moverHost) Invite(c *actors.Conn, to string) {
	c.Invite(&clientv1.Move{Url: s.ring.Node(to).GetPublicUrl(), Node: to, WithinMs: uint32(s.Within().Milliseconds()), Reason: "rebalance"})
}

// Send implements home.MoverHost. If the target node has no public URL, the client
// reconnects to the address that it normally uses.
func (s moverHost) Send(c *actors.Conn, to, reason string) {
	c.Move(&clientv1.Move{Url: s.ring.Node(to).GetPublicUrl(), Node: to, WithinMs: uint32(s.Within().Milliseconds()), Reason: reason})
}

// Release implements home.MoverHost.
func (s moverHost) Release(c *actors.Conn) { c.Kick(cause.Shutdown, actors.DefaultRetryAfter) }
