package api

// NATS describes the embedded NATS servers, if there are any, and the replicas of hawser's
// JetStream streams.
type NATS struct {
	// Survives is the number of NATS servers that can currently fail without making any
	// JetStream stream unavailable. It is absent if the number is unknown.
	Survives *int `json:"survives,omitempty"`
	// Leader is the node whose NATS server is the JetStream leader. It is empty if there is
	// no leader or NATS is external.
	Leader string `json:"leader,omitempty"`
	// Quorum is the number of NATS servers that must be running for JetStream to work. It
	// is 0 if NATS is external.
	Quorum int `json:"quorum,omitempty"`
	// Servers lists the NATS servers that count toward the JetStream quorum, sorted by
	// node.
	Servers []NATSServer `json:"servers"`
	// Streams lists the JetStream streams that store channel history, state channels and
	// the session journal.
	Streams []NATSStream `json:"streams"`
}

// NATSServer describes the NATS server embedded in one node.
type NATSServer struct {
	// Node is the node ID, or the NATS server ID if the node is unknown.
	Node string `json:"node"`
	// Up is true if the server is responding.
	Up bool `json:"up"`
	// Member is false if the node has been removed from the ring. Its NATS server still
	// counts toward the JetStream quorum until the leader removes that server too.
	Member bool `json:"member"`
	// Reason explains why the NATS server of a removed node still counts toward the
	// JetStream quorum.
	Reason string `json:"reason,omitempty"`
}

// NATSStream describes the replicas of a JetStream stream.
type NATSStream struct {
	// Name is the stream name.
	Name string `json:"name"`
	// Replicas is the desired number of replicas.
	Replicas int `json:"replicas"`
	// Missing is the number of replicas that are down, lagging or not yet created.
	Missing int `json:"missing"`
	// Leader is the NATS server that is the stream's leader. It is empty if there is no
	// leader or the server is standalone.
	Leader string `json:"leader,omitempty"`
	// Copies lists the existing replicas.
	Copies []StreamCopy `json:"copies"`
	// Reason explains why the stream is unavailable. It is absent if the stream is
	// available.
	Reason string `json:"reason,omitempty"`
}

// StreamCopy describes one replica of a JetStream stream.
type StreamCopy struct {
	// Server is the ID of the node that stores the replica, or the server name if NATS is
	// external.
	Server string `json:"server"`
	// Up is true if the NATS server that stores the replica is running.
	Up bool `json:"up"`
	// Whole is true if the replica is up to date.
	Whole bool `json:"whole"`
	// Lag is the number of operations by which the replica trails the stream's leader.
	Lag uint64 `json:"lag"`
}

// The values of Node.NATSRole.
const (
	RoleCore   = "core"
	RoleClient = "client"
)

// Core describes the core nodes that a cluster should have. Only core nodes run NATS servers and
// store streams. The leader changes the roles of the nodes, one at a time, until they match.
type Core struct {
	// Size is the number of core nodes, which must be 3 or 5. If it is 0 or absent, the number stays the
	// same unless more nodes are preferred.
	Size uint32 `json:"size" optional:"true"`
	// Preferred lists the nodes that the operator has chosen for the role. The leader chooses the
	// remaining core nodes, and spreads them over the zones.
	Preferred []string `json:"preferred,omitempty"`
	// Convert must be true to change a cluster in which every node runs a NATS server, because that
	// cannot be undone. A dry run does not need it, and responses omit it.
	Convert *bool `json:"convert,omitempty"`
}

// CoreStatus compares the core nodes with those that the cluster should have.
type CoreStatus struct {
	// Requested is absent if every node runs a NATS server, or if NATS is external.
	Requested *Core `json:"requested,omitempty"`
	// Nodes lists the IDs of the current core nodes, including those that are down.
	Nodes []string `json:"nodes"`
	// Pending describes what the cluster is waiting for. It is absent once the core nodes and the
	// voters match the request, and the streams have all their replicas.
	Pending string `json:"pending,omitempty"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}
