package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/detector"
	"hawser/cluster/membership"
	"hawser/edge/node/config"
)

// ErrRemoved is why a node that was removed from its cluster does not run.
var ErrRemoved = membership.ErrRemoved

// membershipConfig is the configuration as package membership has it.
func membershipConfig(c config.Config, addrs Addrs, version string) membership.Config {
	return membership.Config{DataDir: c.Node.DataDir, Record: recordOf(c, addrs, version), Peer: peerConfig(c), Join: c.Cluster.Join,
		JoinToken: c.Cluster.JoinToken.Reveal(), BootstrapExpect: c.Cluster.BootstrapExpect, Voters: c.Cluster.Voters, LeaderTimeout: c.Cluster.LeaderTimeout}
}

// memberDeps are what the node's member works with. It is opened before most of the
// node, and so finds no journal at first.
func (n *Node) memberDeps() membership.Deps {
	return membership.Deps{Fabric: n.fabric, Web: n.web, Log: n.lasting, Leader: &n.leader, Listen: n.host.Listen, Dial: n.host.Dial,
		OnLeader: n.shown.LeaderChanged, OnEntered: func(ctx context.Context) {
			n.registry.LearnLists(ctx)
		},
		OnIncarnation: func(incarnation uint64) {
			if j := n.journal(); j != nil {
				j.Begin(incarnation)
			}
		}}
}

// openControl starts heartbeats, and on a voter the watch over others.
func (n *Node) openControl() (err error) {
	n.control, err = n.member.Watch(n.figures, n.shown.Event, detector.Deps{
		OnEvicted: n.evicted, OnReplaced: n.replaced, OnLoads: n.takeLoads, OnClock: n.clock.Take})
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	return nil
}

// figures are what the next heartbeat says.
func (n *Node) figures() membership.Figures {
	unready, stats := n.delivers(), n.system.Stats()
	trips, opened := n.pulse.Report()
	return membership.Figures{Sessions: stats.Sessions, Connections: stats.Conns, Ready: unready == nil, Saturated: n.edge.Saturated(time.Now()),
		MovesPending: n.mover.Pending.Load(), MovesDone: n.mover.Drained.Load(), MoveStatus: n.mover.Status.Load(), Troubles: n.troubles(time.Now(), unready),
		TicketGeneration: n.tickets.Generation(), RoundTrips: trips, Opened: opened, Release: n.current().Node.Release}
}

// evicted is called when the node learns that the others went on without it. It keeps its
// connections: sessions that resumed elsewhere are fenced by their new nodes, and catchUpLoop
// does the rest.
func (n *Node) evicted(reason string) {
	n.log.Error("evicted while running; the node keeps its connections and registers again", "node", n.member.Self, "connections", n.system.Conns(), "reason", reason)
}

// replaced is called when another process has this node's id and is newer: two
// machines with one id or one directory. This one gives way: it would fight for each
// session.
func (n *Node) replaced(incarnation uint64) {
	n.log.Error("another process runs as this node: give each node its own node.id and node.data_dir; this one stops",
		"node", n.member.Self, "incarnation", n.member.Incarnation(), "theirs", incarnation)
	n.member.EndHeartbeats()
	n.failed <- errors.New("another process runs as this node")
}

// forwards reports whether this node is the one of its cluster that passes on what
// is published to the other subject of its channel.
func (n *Node) forwards() bool {
	select {
	case <-n.started:
		return membership.Forwarder(n.member.View()) == n.member.Self
	default:
		return false // the ring is not followed yet
	}
}

// streamCopies are hawser's own streams with their copies.
func (n *Node) streamCopies() (all []membership.Stream) {
	for _, s := range n.fabric.Streams() {
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Copies, Err: n.behind(s.Err)})
	}
	if j := n.journal(); j != nil {
		s := j.Stats()
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Copies, Err: n.behind(s.Err)})
	}
	if n.marks != nil {
		if stream, copies, err := n.marks.State(); stream != "" {
			all = append(all, membership.Stream{Name: stream, Copies: copies, Err: n.behind(err)})
		}
	}
	return all
}
