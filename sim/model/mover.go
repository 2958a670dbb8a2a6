package model

import (
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// shutdown is the close cause for clients that have no other node to move to.
const shutdown = cause.Shutdown

// mover runs [home.Mover], which moves sessions to other nodes during a drain or rebalance.
// It is idle otherwise.
type mover struct {
	awake bool
	rules *home.Mover[*actors.Conn]
	left  bool // the node has reported that it has no sessions left
}

// wake schedules the next batch of session moves if the ring shows that a drain or
// rebalance is in progress.
func (m *mover) wake(n *member) {
	if m.awake || !home.HasMoves(n.view.State) {
		return
	}
	if m.awake = true; m.rules == nil {
		m.rules = home.NewMover(n.id, moverHost{n.system, n})
	}
	n.w.scheduleAfter(home.MoveStep, n.life, func() { m.step(n) })
}

func (m *mover) step(n *member) {
	p := m.rules.Step(n.view, n.start, n.w.time())
	if p.Leave && !m.left {
		n.announceLeave()
	}
	m.left = p.Leave
	if p.Report != nil {
		n.w.group.propose(n, &clusterv1.Command{Body: &clusterv1.Command_ReportRebalance{
			ReportRebalance: &clusterv1.ReportRebalance{Id: p.Rebalance, Transfers: p.Report}}}, func(*clusterv1.Result, error) {})
	}
	m.awake = false
	m.wake(n)
}

// moverHost adapts a simulated node to the interface that [home.Mover] requires.
type moverHost struct {
	*actors.System
	*member
}

var _ home.MoverHost[*actors.Conn] = moverHost{}

// Relayed implements home.MoverHost.
func (s moverHost) Relayed() (count int) {
	for _, socket := range s.sockets {
		if socket.entry == s.member && socket.home != nil && socket.home != s.member && !socket.ended {
			count++
		}
	}
	return count
}

// Place implements home.MoverHost.
func (s moverHost) Place(tenant, session string) string {
	return s.loads.Destination(s.view, tenant, session)
}

// Counted implements home.MoverHost.
func (s moverHost) Counted(node string) int { return s.loads.Counted(node) }

// Sessions implements home.MoverHost.
func (s moverHost) Sessions() int { return s.System.Stats().Sessions }

// MoveWithin implements home.MoverHost.
func (s moverHost) MoveWithin() time.Duration { return s.w.cfg.Cluster.MoveWithin }

// RelayedHere implements home.MoverHost.
func (s moverHost) RelayedHere() (conns []*actors.Conn) {
	for _, socket := range s.sockets {
		if socket.home == s.member && socket.entry != s.member && !socket.ended && socket.conn != nil {
			conns = append(conns, socket.conn)
		}
	}
	return conns
}

// Invite implements home.MoverHost.
func (s moverHost) Invite(c *actors.Conn, to string) {
	c.Invite(&clientv1.Move{Url: "ws://" + to, Node: to, WithinMs: uint32(s.MoveWithin().Milliseconds()), Reason: "rebalance"})
}

// Send implements home.MoverHost.
func (s moverHost) Send(c *actors.Conn, to, reason string) {
	c.Move(&clientv1.Move{Url: "ws://" + to, Node: to, WithinMs: uint32(s.w.cfg.Cluster.MoveWithin.Milliseconds()), Reason: reason})
}

// Release implements home.MoverHost.
func (s moverHost) Release(c *actors.Conn) { c.Kick(shutdown, actors.DefaultRetryAfter) }
