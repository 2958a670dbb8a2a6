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

// ErrRemoved is returned by Run if the node has been removed from its cluster.
var ErrRemoved = membership.ErrRemoved

// membershipConfig converts c to the configuration of package membership.
func membershipConfig(c config.Config, addrs Addrs, version string) membership.Config {
	return membership.Config{DataDir: c.Node.DataDir, Record: nodeRecord(c, addrs, version), Peer: peerConfig(c), Join: c.Cluster.Join,
		JoinToken: c.Cluster.JoinToken.Reveal(), BootstrapExpect: c.Cluster.BootstrapExpect, Voters: c.Cluster.Voters, LeaderTimeout: c.Cluster.LeaderTimeout}
}

// memberDeps returns the dependencies of package membership. That package is initialized
// before most other components, so these callbacks may run before the journal exists.
func (n *Node) memberDeps() membership.Deps {
	return membership.Deps{Fabric: n.fabric, Web: n.web, Log: n.conditions, Leader: &n.leader, Listen: n.host.Listen, Dial: n.host.Dial,
		OnLeader: n.events.LeaderChanged, OnEntered: func(ctx context.Context) {
			n.access.Sync(ctx, n.registry)
		},
		OnIncarnation: func(incarnation uint64) {
			if j := n.journal(); j != nil {
				j.Begin(incarnation)
			}
		}}
}

// openControl starts sending heartbeats. On a voter, it also starts the failure detector.
func (n *Node) openControl() (err error) {
	n.control, err = n.member.StartDetector(n.heartbeatStats, n.events.Event, detector.Deps{
		OnEvicted: n.onEvicted, OnReplaced: n.onReplaced, OnLoads: n.storeLoads, OnClock: n.clock.SetOffset})
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	return nil
}

// heartbeatStats returns the statistics for the next heartbeat.
func (n *Node) heartbeatStats() membership.HeartbeatStats {
	unready, stats := n.deliveryErr(), n.system.Stats()
	trips, opened := n.roundTrips.Report()
	return membership.HeartbeatStats{Sessions: stats.Sessions, Connections: stats.Conns, Ready: unready == nil, Saturated: n.edge.Saturated(time.Now()), StandsAside: n.fabric.StandsAside(),
		MovesPending: n.mover.Pending.Load(), MovesDone: n.mover.Drained.Load(), MoveStatus: n.mover.Status.Load(), Troubles: n.collectProblems(time.Now(), unready),
		TicketGeneration: n.tickets.Generation(), RoundTrips: trips, Opened: opened, Release: n.currentConfig().Node.Release, Settings: n.settings.Load()}
}

// onEvicted is called when this node detects that the cluster has evicted it. Client
// connections stay open. If a session has resumed elsewhere, its new node sends a request
// to close the old connection. catchUpLoop applies any other changes that were missed
// during the eviction.
func (n *Node) onEvicted(reason string) {
	n.log.Error("evicted while running; the node keeps its connections and registers again", "node", n.member.Self, "connections", n.system.Conns(), "reason", reason)
}

// onReplaced is called when a newer process has registered with this node's ID. This can
// happen if two machines share an ID or a data directory. The current process stops,
// because the two processes would otherwise compete for every session.
func (n *Node) onReplaced(incarnation uint64) {
	n.log.Error("stopping because another process is using the same node ID; give each node its own node.id and node.data_dir",
		"node", n.member.Self, "incarnation", n.member.Incarnation(), "theirs", incarnation)
	n.member.StopHeartbeats()
	n.failed <- errors.New("another process has the same node ID")
}

// isForwarder reports whether this node is responsible for republishing messages that were
// sent to the wrong NATS subject. Such mistakes are possible because each channel has two
// possible subjects.
func (n *Node) isForwarder() bool {
	select {
	case <-n.started:
		return membership.Forwarder(n.member.View()) == n.member.Self
	default:
		return false // the node has no placement ring yet
	}
}

// hasGrown reports whether the running node has found other members. A node that is alone maintains
// the streams without waiting for an election. It must then stop, because two nodes would overwrite
// each other's changes to a stream's configuration.
func (n *Node) hasGrown() bool {
	select {
	case <-n.started:
		return len(n.member.Others()) > 0
	default:
		return false
	}
}

// streamReplicas returns the JetStream streams that hawser manages, with their replicas.
func (n *Node) streamReplicas() (all []membership.Stream) {
	for _, s := range n.fabric.Streams() {
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Replicas, Err: n.explainStreamErr(s.Err)})
	}
	if s := n.fabric.HistoryIndex(); s.Stream != "" {
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Replicas, Err: n.explainStreamErr(s.Err)})
	}
	if j := n.journal(); j != nil {
		s := j.Stats()
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Replicas, Err: n.explainStreamErr(s.Err)})
	}
	if n.marks != nil {
		if stream, copies, err := n.marks.State(); stream != "" {
			all = append(all, membership.Stream{Name: stream, Copies: copies, Err: n.explainStreamErr(err)})
		}
	}
	return all
}
