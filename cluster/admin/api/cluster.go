package api

// Source identifies the node that served a read request and describes how fresh that node's
// state is.
type Source struct {
	// Node is the ID of the node that served the read.
	Node string `json:"node"`
	// Consistency is the consistency level of the response: "stale", "leader" or
	// "linearizable".
	Consistency string `json:"consistency"`
	// ModifyIndex is the Raft index of the last change to the returned state. Send it in
	// the If-Match header to make a later change conditional.
	ModifyIndex uint64 `json:"modify_index"`
	// AgeMS is the time since the node's last contact with the leader, in milliseconds. It
	// is 0 on the leader and when the time is unknown.
	AgeMS int64 `json:"age_ms"`
}

// Cluster is a summary of the cluster.
type Cluster struct {
	// ClusterID is the cluster's ID, which is generated at bootstrap.
	ClusterID string `json:"cluster_id"`
	// Leader is the ID of the leader. It is empty if there is no leader.
	Leader string `json:"leader"`
	// Term is the Raft term in which the cluster state last changed.
	Term uint64 `json:"term"`
	// Version is the current version of the placement ring.
	Version uint64 `json:"version"`
	// ModifyIndex is the Raft index of the last change to the cluster state.
	ModifyIndex uint64 `json:"modify_index"`
	// RingHash is the hash of the ring's points, as 16 hexadecimal digits.
	RingHash string `json:"ring_hash"`
	// CommandSet is the newest version of the Raft commands that is enabled in the cluster.
	CommandSet uint32 `json:"command_set"`
	// Core is the requested set of core nodes. It is absent if every node runs a NATS server, or if
	// NATS is external.
	Core *Core `json:"core,omitempty"`
	// Frozen is true while automatic ring changes are suspended.
	Frozen bool `json:"frozen"`
	// FrozenReason explains why automatic ring changes were suspended.
	FrozenReason string `json:"frozen_reason,omitempty"`
	// Nodes is the number of nodes in each state.
	Nodes map[string]int `json:"nodes"`
	// Paused lists the IDs of the nodes that are replacing their process for an upgrade.
	Paused []string `json:"paused,omitempty"`
	// Sessions is the total number of sessions, according to the nodes' heartbeats.
	Sessions uint64 `json:"sessions"`
	// Survives is the number of node failures that the cluster can currently tolerate
	// without an outage. It assumes the worst combination of failed nodes. The calculation
	// covers the Raft voters, the NATS servers, the replicas of every JetStream stream, and
	// the nodes that accept sessions. The field is absent unless the response came from the
	// leader.
	Survives *int `json:"survives,omitempty"`
	// Zones reports whether the cluster would survive the loss of each zone. The list is
	// sorted by zone name. It is present only if at least one node has a zone and the
	// response came from the leader.
	Zones []Zone `json:"zones,omitempty"`
	// NATS describes the NATS servers and stream replicas. It is absent if the responding
	// node has no information about them.
	NATS *NATS `json:"nats,omitempty"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// RingConfig holds the parameters of the placement ring.
type RingConfig struct {
	// PointsPerWeight100 is the number of ring points for a healthy node with weight 100.
	// The default is 160. More points spread sessions more evenly. Each point uses 16 bytes
	// of memory.
	PointsPerWeight100 uint32 `json:"points_per_weight_100"`
	// MaxPoints limits the total number of ring points. The default is 1,000,000.
	MaxPoints uint32 `json:"max_points"`
	// BoundedLoadPercent is the maximum load of a node, as a percentage of the load that
	// its weight calls for. A node that exceeds the limit is not assigned new sessions. The
	// default is 125.
	BoundedLoadPercent uint32 `json:"bounded_load_percent"`
}

// HealthPolicy controls how the leader detects failed nodes and reduces the weight of
// unhealthy nodes.
type HealthPolicy struct {
	// SuspectAfter is how many consecutive heartbeats a node must miss before it is
	// suspected of having failed. The default is 3.
	SuspectAfter uint32 `json:"suspect_after"`
	// HeartbeatMS is the heartbeat interval in milliseconds. The default is 1000.
	HeartbeatMS uint32 `json:"heartbeat_ms"`
	// StepUpMS is the minimum time between two increases of a node's health level, in
	// milliseconds. The default is 30000.
	StepUpMS uint32 `json:"step_up_ms"`
	// DeadbandPermille is the margin, in thousandths, by which a node's health score must
	// cross a threshold before its health level changes. The default is 80.
	DeadbandPermille uint32 `json:"deadband_permille"`
	// FreezePermille is the largest fraction of the nodes, in thousandths, that may be
	// suspected of failure at the same time. If more nodes are suspected, the leader
	// freezes the ring instead of evicting them. The default is 333.
	FreezePermille uint32 `json:"freeze_permille"`
	// Jitter controls whether heartbeat jitter affects a node's health. The default is
	// true.
	Jitter bool `json:"jitter"`
}

// CommandSet is a request to enable a newer version of the Raft commands.
type CommandSet struct {
	// CommandSet is the version of the Raft commands to enable. Every voter must support
	// it.
	CommandSet uint32 `json:"command_set"`
}

// Note is the request body for operations that take only an optional reason.
type Note struct {
	// Reason is a free-text explanation. It is written to the audit log, and some
	// operations also store it in the cluster state.
	Reason string `json:"reason,omitempty"`
}

// Outcome is the result of a request that changes the cluster state.
type Outcome struct {
	// Outcome is "ok", or "unchanged" if the requested state was already in effect.
	Outcome string `json:"outcome" enum:"ok,unchanged"`
	// Message is an optional human-readable note.
	Message string `json:"message,omitempty"`
	// ModifyIndex is the Raft index of the last change to the cluster state, after the
	// command was applied.
	ModifyIndex uint64 `json:"modify_index"`
	// Version is the ring version after the command.
	Version uint64 `json:"version"`
	// DryRun is true if the request was a dry run and changed nothing.
	DryRun bool `json:"dry_run"`
	// Effect describes how the command would change the ring. It is present only in a dry
	// run.
	Effect *Effect `json:"effect,omitempty"`
}

// Effect describes how a change affects the ring.
type Effect struct {
	// MovedPercent is the percentage of all session keys that move to a different node.
	MovedPercent float64 `json:"moved_percent"`
	// Moves lists the percentage of session keys that move between each pair of nodes.
	Moves []Move `json:"moves"`
	// Shares lists the percentage of session keys that each node owns before and after the
	// change.
	Shares []Share `json:"shares"`
}

// Move describes the session keys that a ring change reassigns from one node to another.
type Move struct {
	// From is the source node. It is empty if the ring was empty.
	From string `json:"from"`
	// To is the destination node. It is empty if the ring becomes empty.
	To string `json:"to"`
	// Percent is the percentage of all session keys that move from the source node to the
	// destination node.
	Percent float64 `json:"percent"`
}

// Share is the percentage of all session keys that the ring assigns to a node.
type Share struct {
	// Node is the node ID.
	Node string `json:"node"`
	// BeforePercent is the percentage of session keys that the node currently owns.
	BeforePercent float64 `json:"before_percent"`
	// AfterPercent is the percentage of session keys that the node owns after the change.
	AfterPercent float64 `json:"after_percent"`
}
