package api

// NATS describes the embedded NATS servers, if there are any, and the replicas of hawser's
// JetStream streams.
type NATS struct {
	// Survives is the number of server failures that every stream can currently tolerate.
	// It is absent if unknown.
	Survives *int `json:"survives,omitempty"`
	// Leader is the node whose server is the JetStream leader. It is empty if there is no
	// leader or NATS is external.
	Leader string `json:"leader,omitempty"`
	// Quorum is the number of servers that must be running. It is 0 if NATS is external.
	Quorum int `json:"quorum,omitempty"`
	// Servers lists the servers that count toward the quorum, sorted by node.
	Servers []NATSServer `json:"servers"`
	// Streams lists the history streams and the session journal's stream.
	Streams []NATSStream `json:"streams"`
}

// NATSServer describes the NATS server embedded in one node.
type NATSServer struct {
	// Node is the node ID, or the NATS server ID if the node is unknown.
	Node string `json:"node"`
	// Up is true if the server is responding.
	Up bool `json:"up"`
	// Member is false if the node has been removed from the ring. The node's server still
	// counts toward the quorum until the leader removes the server.
	Member bool `json:"member"`
	// Reason explains why the server of a removed node still counts toward the quorum.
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
	// Leader is the server that leads the stream. It is empty if there is no leader or the
	// server is standalone.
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
	// Up is true if the server is up.
	Up bool `json:"up"`
	// Whole is true if the replica is up to date.
	Whole bool `json:"whole"`
	// Lag is how many operations the replica is behind the leader.
	Lag uint64 `json:"lag"`
}
