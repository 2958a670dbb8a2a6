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

const (
	// maxMoveWait limits how long a handover waits for a client to move to another node.
	maxMoveWait = 3 * time.Second
	// maxMoveRounds limits how often a client is asked to move. With random balancing over three
	// nodes, one client in 6,561 returns every time.
	maxMoveRounds = 8
)

// uncarriable returns the connections that cannot be carried.
func (up *Upgrader) uncarriable(carrier transport.Carrier) []*actors.Conn {
	// Taken first, so that it cannot contain a connection that is newer than the carrier's list.
	all := up.system.Snapshot()
	return withoutConns(all, carrier.Conns())
}

// withoutConns removes the excluded connections and those that have ended from all.
func withoutConns(all []*actors.Conn, excluded map[*actors.Conn]bool) []*actors.Conn {
	return slices.DeleteFunc(all, func(c *actors.Conn) bool { return excluded[c] || hasEnded(c) })
}

func hasEnded(c *actors.Conn) bool {
	_, ended := c.Cause()
	return ended
}

// moveUncarriable asks the clients that cannot be carried to move to other nodes, at the rate of a
// drain. It returns the number of their sessions that have left by the time it stops waiting.
//
// The node stays ready, so a load balancer sends some of the clients back to it. Further rounds
// therefore ask the SDK clients that have arrived in the meantime.
func (up *Upgrader) moveUncarriable(ctx context.Context, carrier transport.Carrier) (moved int) {
	targets, conns := up.moveTargets(), up.uncarriable(carrier)
	if len(targets) == 0 || len(conns) == 0 {
		return 0
	}
	cfg := up.env.Config()
	asked, sessions := make(map[*actors.Conn]bool), make(map[string]bool)
	invite := func(c *actors.Conn) {
		to := targets[len(asked)%len(targets)]
		asked[c] = true
		if _, session, _, ok := c.Session(); ok {
			sessions[session] = true
		}
		c.Invite(&clientv1.Move{
			Url:      to.GetPublicUrl(),
			Node:     to.GetId(),
			WithinMs: uint32(cfg.Cluster.MoveWithin.Milliseconds()),
			Reason:   "drain",
		})
	}
	// Random balancing over two nodes needs two requests per client on average. A sticky balancer
	// returns every client, so more requests would only add load.
	maxRequests, rate := 2*len(conns)+maxMoveRounds, drain.Rate(len(conns), cfg.Node)
	ctx, cancel := context.WithTimeout(ctx, cfg.Node.DrainTimeout+maxMoveWait)
	defer cancel()
	for range maxMoveRounds {
		drain.ForEachPaced(ctx, conns, rate, invite)
		awaitEnd(ctx, conns, min(cfg.Cluster.MoveWithin, maxMoveWait))
		conns = sdkClients(withoutConns(up.uncarriable(carrier), asked))
		conns = conns[:min(len(conns), maxRequests-len(asked))]
		if len(conns) == 0 || ctx.Err() != nil {
			break
		}
	}
	for _, c := range up.uncarriable(carrier) {
		_, session, _, _ := c.Session()
		delete(sessions, session)
	}
	return len(sessions)
}

// awaitEnd waits until all connections have ended or the timeout has expired. It modifies conns.
func awaitEnd(ctx context.Context, conns []*actors.Conn, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = ticks.Await(ctx, drain.PollInterval, func() bool {
		conns = slices.DeleteFunc(conns, hasEnded)
		return len(conns) == 0
	})
}

// sdkClients removes the connections from conns that are not known to follow every move request.
func sdkClients(conns []*actors.Conn) []*actors.Conn {
	return slices.DeleteFunc(conns, func(c *actors.Conn) bool {
		_, _, _, hasSession := c.Session()
		return !hasSession || !c.UsesSDK()
	})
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
