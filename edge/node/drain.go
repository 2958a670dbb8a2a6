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

// ErrAllStop is the cancellation cause for Run's context when all nodes of a cluster stop
// together, as they do in "hawser dev". In that case, the node does not announce its
// departure or move its sessions, because the other nodes are stopping too.
var ErrAllStop = errors.New("node: all nodes in the cluster are stopping")

// drain removes all connections from the node. The "why" argument is the reason for
// stopping. /readyz fails as soon as the drain begins, so that load balancers stop sending
// clients.
//
// In a cluster, the sessions move to other nodes, and the SDKs hide the move from the
// application. If no other node can take the sessions, drain closes the connections at the
// configured rate with cause.Shutdown. Each client is given a different reconnect delay.
func (n *Node) drain(why error) {
	cfg := n.currentConfig().Node
	n.draining.Store(true)
	n.edge.Stop()
	ctx, cancel := context.WithTimeoutCause(n.killed, cfg.DrainTimeout, errors.New("node.drain_timeout expired"))
	defer cancel()
	level := slog.LevelInfo
	if errors.Is(why, ErrAllStop) {
		n.member.Abandon()
		n.conditions.Close() // from here on, do not log warnings when other nodes stop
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
			n.log.Info("cannot move sessions to another node; closing connections and asking clients to reconnect after a delay", "node", cfg.ID, "reason", err)
		}
		deadline, _ := ctx.Deadline()
		cfg.DrainTimeout = time.Until(deadline) // the part of the timeout that remains after waiting for a leader
		kickPaced(ctx, conns, drainRate(len(conns), cfg))
		err = n.awaitEmpty(ctx)
	}
	if err != nil {
		n.log.Warn("drain did not complete", "node", cfg.ID, "connections", n.system.Conns(), "err", err)
	} else {
		n.log.Log(ctx, level, "drained", "node", cfg.ID)
	}
	n.member.StopHeartbeats()
	if !errors.Is(why, ErrAllStop) && !n.placer.Alone() {
		n.member.Leave(n.killed)
	}
}

// leaveRing requests that this node be removed from the placement ring, which causes its
// sessions to move to other nodes. It returns an error if there is no other node or if the
// cluster has no leader.
func (n *Node) leaveRing(ctx context.Context, cfg config.Node) error {
	if n.placer.Alone() {
		return errors.New("there is no other node")
	}
	var wait time.Duration // a node without clients does not wait for a leader
	if n.system.Conns()+n.edge.Tunnels() > 0 {
		wait = electionWait(n.currentConfig().Cluster.LeaderTimeout, cfg.DrainTimeout)
	}
	return n.member.StartDrain(ctx, cfg.DrainRate, wait)
}

// electionWait returns how long a stopping node waits for a leader before it closes its
// connections. Voters can take up to 2*leaderTimeout to detect that the leader is gone, and
// each election round can take just as long. The result allows for two rounds but is capped
// at half of the drain timeout.
func electionWait(leaderTimeout, drainTimeout time.Duration) time.Duration {
	return min(max(6*leaderTimeout, 3*time.Second), drainTimeout/2)
}

// awaitMoved waits until all sessions have moved and all relayed clients have reconnected
// directly to their home nodes. If ctx is done first, awaitMoved closes the remaining
// connections.
func (n *Node) awaitMoved(ctx context.Context) error {
	err := ticks.Await(ctx, drainPollInterval, func() bool { return n.system.Conns()+n.edge.Tunnels() == 0 })
	if err != nil {
		n.kickAll()
	}
	return err
}

// drainPollInterval is how often a draining node checks for remaining connections.
const drainPollInterval = 10 * time.Millisecond

// kickAll closes every open connection. It is safe to call repeatedly.
func (n *Node) kickAll() {
	for _, c := range n.system.Snapshot() {
		c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
	}
}

// minDrainRate is the default minimum number of connections to close per second. It lets a
// node with few clients stop quickly, regardless of node.drain_timeout.
const minDrainRate = 200

// drainRate returns the number of connections to close per second. If necessary, it raises
// the configured rate so that the drain finishes within 80% of the drain timeout. The
// remaining time is reserved for the final close handshakes.
func drainRate(conns int, cfg config.Node) float64 {
	needed := float64(conns) / max(cfg.DrainTimeout.Seconds()*0.8, 0.001)
	rate := float64(cfg.DrainRate)
	if rate == 0 {
		rate = minDrainRate
	}
	return max(rate, needed)
}

// kickPaced closes the given connections at the given rate, in connections per second. It
// returns early if ctx is done.
func kickPaced(ctx context.Context, conns []*actors.Conn, rate float64) {
	forEachPaced(ctx, conns, rate, func(c *actors.Conn) { c.Kick(cause.Shutdown, actors.DefaultRetryAfter) })
}

// forEachPaced calls the "do" callback for each connection, at the given rate in calls per
// second. It returns early if ctx is done.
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

// awaitEmpty closes the remaining connections, including any that were accepted while the
// listener was closing, and waits until they are gone.
func (n *Node) awaitEmpty(ctx context.Context) error {
	return ticks.Await(ctx, drainPollInterval, func() bool {
		n.kickAll()
		return n.system.Conns() == 0
	})
}
