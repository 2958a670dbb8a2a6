package core

import (
	"context"
	"time"

	"hawser/cluster/fabric/embedded"
)

// SetClusterID sets the ID of the hawser cluster that this node announces in its
// peer heartbeats.
func (m *Manager) SetClusterID(cluster string) {
	if others := m.tracker.Load(); others != nil {
		others.SetCluster(cluster)
	}
}

// Group returns the members of the JetStream cluster as seen by the embedded server. It
// does not send a request, and a client node returns what a core node has reported in the last seconds. It
// returns nil if NATS is external, standalone or not started yet.
//
// The caller must pass the IDs of all nodes that may be members, because NATS identifies an
// offline server only by a hash of its name.
func (m *Manager) Group(nodes []string) *embedded.Group {
	if m.asksCore() {
		return m.group.Load().WithNames(nodes)
	}
	return ServerOf(m).Group(nodes)
}

// CountServers returns the number of embedded servers in the JetStream cluster. It returns 0
// if NATS is external or standalone, or if JetStream has no leader.
func (m *Manager) CountServers() int { return m.Group(nil).Count() }

// Follow names a member of the JetStream cluster that the embedded server is about to join. It
// must be called before Admit. See embedded.Server.Follow.
func (m *Manager) Follow(member string) error { return ServerOf(m).Follow(member) }

// Readmit adds the servers of nodes that were removed and have joined again. See
// embedded.Readmitter.
func (m *Manager) Readmit(r *embedded.Readmitter, nodes []string, now time.Time) {
	ServerOf(m).Readmit(r, nodes, now)
}

// RemoveServer removes a former node's server from the JetStream cluster and from every
// stream. NATS then creates replacement replicas on other servers. If the server is
// running, its replicas are moved away first.
//
// RemoveServer returns nil if the server has been removed or was not a member. After an
// *embedded.RemovalBlockedError, retry when the cause has been resolved. After any other
// error, the call can be retried immediately.
//
// Only the leader node may call this method. The given node must have been removed from the
// placement ring or have become a client node, or be about to.
func (m *Manager) RemoveServer(ctx context.Context, node string, how embedded.RemovalOptions) error {
	_, err := removeCall.call(ctx, m, serverRemoval{node, how}, node)
	if err == nil {
		m.cfg.History.Wake() // the replicas have moved
	}
	return err
}

// Placement queries the leader of a stream for the location of the stream's replicas. It
// works only with embedded servers.
func (m *Manager) Placement(ctx context.Context, stream string) (embedded.Placement, error) {
	return ServerOf(m).Placement(ctx, m.endpoint.Control.Connection, stream)
}

// MoveReplica starts moving one replica of a stream between the embedded servers of two
// nodes. Use Placement to find out when the move is complete. The stream retains its
// messages and its epoch.
func (m *Manager) MoveReplica(ctx context.Context, stream, from, to string) error {
	_, err := moveCall.call(ctx, m, replicaMove{stream, from, to}, "")
	return err
}

// CancelMove stops moving a stream's replica and restores the stream's previous set of
// replicas.
func (m *Manager) CancelMove(ctx context.Context, stream string) error {
	_, err := cancelMoveCall.call(ctx, m, stream, "")
	return err
}

// ReplicasCurrent returns an error if a stream replica on this node is behind its leader or is broken.
func (m *Manager) ReplicasCurrent() error { return ServerOf(m).ReplicasCurrent() }

// CheckPause returns an error if replacing the node's process would lose a stream.
func (m *Manager) CheckPause() error { return ServerOf(m).CheckPause() }

// StepDown hands the leader roles of the embedded server to other servers than the avoided ones, and waits until
// they have taken over. It does nothing if NATS is external or standalone.
func (m *Manager) StepDown(ctx context.Context, avoided ...string) error {
	return ServerOf(m).StepDown(ctx, avoided...)
}

// IsLeading reports whether the embedded server has a leader role that StepDown would hand over.
func (m *Manager) IsLeading(avoided ...string) bool { return ServerOf(m).IsLeading(avoided...) }

// StoredThrough returns the last sequence number that a node's server has stored for each stream.
func (m *Manager) StoredThrough(ctx context.Context, node string) (map[string]uint64, error) {
	return storedCall.call(ctx, m, node, "")
}

// Reservations returns what the streams reserve on one server, and the number of servers. The results are
// incomplete if no server responds.
func (m *Manager) Reservations(ctx context.Context) (embedded.Reservations, int) {
	reservations, _ := reservationsCall.call(ctx, m, none{}, "")
	return reservations, m.CountServers()
}

// NeedsOneReplica reports whether the cluster is too small for replicated streams.
func (m *Manager) NeedsOneReplica() bool {
	hasFewRoutes := len(m.cfg.Server.Cluster.Routes) < 2 && m.isDirect.Load()
	return hasFewRoutes || ServerOf(m).IsSole()
}

// RecordHeartbeat passes a node's peer heartbeat to the table of servers. The payload is the ID of the node's
// cluster if it has a clustered server. The result is true if that server has become reachable again.
func (m *Manager) RecordHeartbeat(node string, isClient, hasServer bool, payload []byte) bool {
	switch servers := m.tracker.Load(); {
	case servers == nil:
	case isClient:
		servers.Forget(node)
	case hasServer:
		return servers.RecordHeartbeat(node, string(payload), time.Now())
	}
	return false
}
