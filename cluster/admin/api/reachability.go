package api

// Reachability holds the results of probes between the nodes.
type Reachability struct {
	// Node is the ID of the node that has collected the reports.
	Node string `json:"node"`
	// Reports is sorted by ID. It omits the nodes that the collecting node cannot reach, and nodes that
	// run an older version.
	Reports []NodeReport `json:"reports"`
}

// NodeReport is a node's own account of its links and problems.
type NodeReport struct {
	// ID is the node ID.
	ID string `json:"id"`
	// Reached lists the nodes that have responded to this node's probe. A node probes the core nodes
	// and up to 64 other nodes, unless they are paused for an upgrade.
	Reached []string `json:"reached,omitempty"`
	// Unreachable lists the nodes that have not responded within 2 seconds.
	Unreachable []FailedProbe `json:"unreachable,omitempty"`
	// NATSConnected is true if the node is connected to a NATS server.
	NATSConnected bool `json:"nats_connected"`
	// CoreNode is the core node whose NATS server a client node uses.
	CoreNode string `json:"core_node,omitempty"`
	// Troubles lists the problems and the inconclusive checks of the node's latest heartbeat, even if
	// that heartbeat has not arrived anywhere.
	Troubles []Trouble `json:"troubles,omitempty"`
}

// FailedProbe describes a node that has not responded to a probe.
type FailedProbe struct {
	// Node is the ID of the probed node.
	Node string `json:"node"`
	// Refused is true if the connection was refused or closed, which suggests that the process has stopped.
	Refused bool `json:"refused"`
	// Error is the text of the error.
	Error string `json:"error"`
}
