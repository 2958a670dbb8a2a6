package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"hawser/actors"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/proto/support/ticks"
)

// ErrAllStop is the cause with which Run's ctx ends when all nodes of the
// cluster stop together, as hawser dev does: no session is moved to a node that
// is about to go too, and none learns that this node has left.
var ErrAllStop = errors.New("node: all nodes of the cluster stop")

// drain empties the node. In a cluster its sessions move to other nodes, which
// users do not notice where their clients have an SDK; where no other takes them,
// every connection is closed at the configured pace with cause.Shutdown and
// its own delay to come back after. /readyz is red from the first moment, so
// that balancers look elsewhere. why is what Run's ctx ended with.
func (n *Node) drain(why error) {
	cfg := n.current().Node
	n.draining.Store(true)
	n.edge.Stop()
	ctx, cancel := context.WithTimeoutCause(n.killed, cfg.DrainTimeout, errors.New("drain_timeout is over"))
	defer cancel()
	level := slog.LevelInfo
	if errors.Is(why, ErrAllStop) {
		n.member.Abandon()
		n.lasting.Close() // that the others go is no news
		if n.system.Conns() == 0 {
			level = slog.LevelDebug
		}
	}
	n.log.Log(ctx, level, "draining", "node", cfg.ID, "connections", n.system.Conns(), "timeout", cfg.DrainTimeout.String())
	err := why
	if !errors.Is(why, ErrAllStop) {
		err = n.leaveRing(ctx, cfg)
	}
	if err == nil {
		err = n.awaitMoved(ctx)
	} else {
		conns := n.system.Snapshot()
		if len(conns) > 0 {
			n.log.Info("no other node takes the sessions; clients are told to come back", "node", cfg.ID, "reason", err)
		}
		deadline, _ := ctx.Deadline()
		cfg.DrainTimeout = time.Until(deadline) // what the wait for a leader has left
		kickPaced(ctx, conns, drainRate(len(conns), cfg))
		err = n.awaitEmpty(ctx)
	}
	if err != nil {
		n.log.Warn("drain cut short", "node", cfg.ID, "connections", n.system.Conns(), "err", err)
	} else {
		n.log.Log(ctx, level, "drained", "node", cfg.ID)
	}
	n.member.EndHeartbeats()
	if !errors.Is(why, ErrAllStop) && !n.placer.Alone() {
		n.member.SayGoodbye(n.killed)
	}
}

// leaveRing has the cluster take this node out of the ring; the mover then
// does the rest. An error is that there is no other node, or no leader.
func (n *Node) leaveRing(ctx context.Context, cfg config.Node) error {
	if n.placer.Alone() {
		return errors.New("this node is the only one")
	}
	var wait time.Duration // without clients, nothing is gained by waiting
	if n.system.Conns()+n.edge.Tunnels() > 0 {
		wait = electionWait(n.current().Cluster.LeaderTimeout, cfg.DrainTimeout)
	}
	return n.member.StartDrain(ctx, cfg.DrainRate, wait)
}

// electionWait is how long a node that stops waits for a leader before it closes its
// connections. Voters take up to two leader timeouts to miss their leader, and as long
// for each round of votes: this allows for two rounds. Half of the drain's time is left.
func electionWait(leaderTimeout, drainTimeout time.Duration) time.Duration {
	return min(max(6*leaderTimeout, 3*time.Second), drainTimeout/2)
}

// awaitMoved waits until the mover has emptied the node, and the homes of
// clients that it relays have had them come directly. What is left at the end
// is closed.
func (n *Node) awaitMoved(ctx context.Context) error {
	err := ticks.Await(ctx, drainLook, func() bool { return n.system.Conns()+n.edge.Tunnels() == 0 })
	if err != nil {
		n.kickAll()
	}
	return err
}

// drainLook is how often a node that drains looks whether it is empty.
const drainLook = 10 * time.Millisecond

// kickAll closes every connection that is up. A second one does nothing.
func (n *Node) kickAll() {
	for _, c := range n.system.Snapshot() {
		c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
	}
}

// minDrainRate is the least closes per second: a node with few clients stops
// at once, whatever its drain_timeout.
const minDrainRate = 200

// drainRate is how many connections to close per second: as configured, but
// enough to be done in four fifths of the time, so that the last close frames
// can still be answered.
func drainRate(conns int, cfg config.Node) float64 {
	needed := float64(conns) / max(cfg.DrainTimeout.Seconds()*0.8, 0.001)
	rate := float64(cfg.DrainRate)
	if rate == 0 {
		rate = minDrainRate
	}
	return max(rate, needed)
}

// kickPaced kicks conns at rate per second, until ctx ends.
func kickPaced(ctx context.Context, conns []*actors.Conn, rate float64) {
	forEachPaced(ctx, conns, rate, func(c *actors.Conn) { c.Kick(cause.Shutdown, actors.DefaultRetryAfter) })
}

// forEachPaced calls do for conns at rate per second, until ctx ends.
func forEachPaced(ctx context.Context, conns []*actors.Conn, rate float64, do func(*actors.Conn)) {
	const step = 10 * time.Millisecond
	ticker := time.NewTicker(step)
	defer ticker.Stop()
	for due := 0.0; len(conns) > 0; {
		for due += rate * step.Seconds(); due >= 1 && len(conns) > 0; due-- {
			do(conns[0])
			conns = conns[1:]
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// awaitEmpty closes what is left, and connections that came in while the
// listener closed.
func (n *Node) awaitEmpty(ctx context.Context) error {
	return ticks.Await(ctx, drainLook, func() bool {
		n.kickAll()
		return n.system.Conns() == 0
	})
}
