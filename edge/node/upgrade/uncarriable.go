package upgrade

import (
	"context"
	"slices"
	"time"

	"hawser/actors"
	"hawser/edge/node/drain"
	"hawser/edge/transport"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// This file deals with the connections that a handover cannot carry; see transport.Kinds.

// maxMoveWait limits how long a handover waits for a client to move to another node.
const maxMoveWait = 3 * time.Second

// uncarriable returns the connections that cannot be carried.
func (up *Upgrader) uncarriable(carrier transport.Carrier) []*actors.Conn {
	// Taken first, so that it cannot contain a connection that is newer than the carrier's list.
	all := up.system.Snapshot()
	return withoutConns(all, carrier.Conns())
}

// withoutConns removes the carried connections and those that have ended from all.
func withoutConns(all []*actors.Conn, carried map[*actors.Conn]bool) []*actors.Conn {
	return slices.DeleteFunc(all, func(c *actors.Conn) bool { return carried[c] || hasEnded(c) })
}

func hasEnded(c *actors.Conn) bool {
	_, ended := c.Cause()
	return ended
}

// moveUncarriable asks the clients that cannot be carried to move to other nodes, at the rate of a
// drain. It returns the number of connections that have ended by the time it stops waiting.
func (up *Upgrader) moveUncarriable(ctx context.Context, carrier transport.Carrier) (moved int) {
	targets := up.moveTargets()
	conns := up.uncarriable(carrier)
	if len(targets) == 0 || len(conns) == 0 {
		return 0
	}
	cfg, next := up.env.Config(), 0
	drain.ForEachPaced(ctx, conns, drain.Rate(len(conns), cfg.Node), func(c *actors.Conn) {
		to := targets[next%len(targets)]
		next++
		c.Invite(&clientv1.Move{
			Url:      to.GetPublicUrl(),
			Node:     to.GetId(),
			WithinMs: uint32(cfg.Cluster.MoveWithin.Milliseconds()),
			Reason:   "drain",
		})
	})
	wait, cancel := context.WithTimeout(ctx, min(cfg.Cluster.MoveWithin, maxMoveWait))
	defer cancel()
	asked := len(conns)
	_ = ticks.Await(wait, drain.PollInterval, func() bool {
		conns = slices.DeleteFunc(conns, hasEnded)
		return len(conns) == 0
	})
	return asked - len(conns)
}

// moveTargets returns the other nodes in the placement ring. It prefers this node's pool.
func (up *Upgrader) moveTargets() (targets []*clusterv1.Node) {
	view := up.member.View()
	if pool := view.PoolOf(up.env.Node); len(pool.Ring.Nodes()) > 1 {
		view = pool
	}
	for _, id := range view.Ring.Nodes() {
		if id != up.env.Node {
			targets = append(targets, view.Node(id))
		}
	}
	return targets
}

// closeUncarriable closes the connections that cannot be carried, and returns them. It
// waits up to settleTimeout for them to end, and for the handshakes and calls in progress to complete.
// The node must have stopped accepting.
func (up *Upgrader) closeUncarriable(ctx context.Context, carrier transport.Carrier) map[*actors.Conn]bool {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	closed := make(map[*actors.Conn]bool)
	for ticks.Sleep(ctx, settlePoll) { // sleeping first gives a socket that was just accepted time to be counted
		handshakes, left := carrier.Handshakes(), up.uncarriable(carrier)
		for _, c := range left {
			if !closed[c] {
				closed[c] = true
				c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
			}
		}
		if handshakes+len(left)+up.deps.App.OutsideCalls() == 0 {
			return closed
		}
	}
	if left := carrier.Handshakes(); left > 0 {
		up.env.Log.Info("closing sockets that have not completed their request; if one carried commands, its event stream reconnects",
			"node", up.env.Node, "sockets", left)
	}
	return closed
}

// abandonUncarried ends the connections that are not carried without waiting for their clients, so
// that the journal and presence record their end. It adds them to the closed set.
func (up *Upgrader) abandonUncarried(carried, closed map[*actors.Conn]bool) {
	for _, c := range withoutConns(up.system.Snapshot(), carried) {
		closed[c] = true
		c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
		c.SocketClosed(cause.PeerLost)
	}
}
