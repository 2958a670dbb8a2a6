package api

// Ring is the cluster state that is replicated to every node.
type Ring struct {
	// ClusterID is the cluster's ID.
	ClusterID string `json:"cluster_id"`
	// Term is the Raft term in which the cluster state last changed.
	Term uint64 `json:"term"`
	// ModifyIndex is the Raft index of the last change to the cluster state. Pass it in the
	// "from" parameter to wait for the next change.
	ModifyIndex uint64 `json:"modify_index"`
	// Changed is true if the state is newer than the index in the "from" parameter.
	Changed bool `json:"changed"`
	// State is the full cluster state. It is absent if the "changed" field is false.
	State *RingState `json:"state,omitempty"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// RingState is the state that results from applying the Raft log.
type RingState struct {
	// Version is the ring version. It increases whenever placement changes.
	Version uint64 `json:"version"`
	// RingHash is the hash of the ring's points, as 16 hexadecimal digits.
	RingHash string `json:"ring_hash"`
	// Points is the total number of points on the ring.
	Points int `json:"points"`
	// CommandSet is the newest version of the Raft commands that is enabled in the cluster.
	CommandSet uint32 `json:"command_set"`
	// Config holds the ring parameters.
	Config RingConfig `json:"config"`
	// Health is the failure detection and health policy.
	Health HealthPolicy `json:"health"`
	// Frozen is true while automatic ring changes are suspended.
	Frozen bool `json:"frozen"`
	// FrozenReason explains why automatic ring changes were suspended.
	FrozenReason string `json:"frozen_reason,omitempty"`
	// Nodes is sorted by ID. The entries do not include the heartbeat status.
	Nodes []Node `json:"nodes"`
	// Pins lists the sessions that are manually assigned to a node, in sorted order.
	Pins []Pin `json:"pins"`
	// Rebalance is the current or most recent rebalance.
	Rebalance *Rebalance `json:"rebalance,omitempty"`
}

// Pin assigns a session to a specific node, overriding the ring.
type Pin struct {
	// Tenant is the session's tenant.
	Tenant string `json:"tenant"`
	// Session is the session ID.
	Session string `json:"session"`
	// Node is the node that the session is pinned to.
	Node string `json:"node"`
}

// Lookup lists the nodes that the placement ring would choose for a session.
type Lookup struct {
	// Key is the placement key, in the form tenant/session.
	Key string `json:"key"`
	// Hash is the key's position on the ring, as 16 hexadecimal digits.
	Hash string `json:"hash"`
	// Version is the ring version used for the lookup.
	Version uint64 `json:"version"`
	// Pinned is the node that the session is manually assigned to, if any. This assignment
	// takes precedence over the nodes in the "owners" field.
	Pinned string `json:"pinned,omitempty"`
	// Owners lists the candidate nodes for the session in ring order, starting with the
	// preferred node.
	Owners []string `json:"owners"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// Simulate is a request to preview ring changes. The changes are applied in order to a copy
// of the state.
type Simulate struct {
	// Changes may contain at most 100 entries. The number of changes, multiplied by the
	// number of points in the largest resulting ring, must not exceed 4,000,000.
	Changes []Change `json:"changes"`
}

// Change is one step of a simulation.
type Change struct {
	// Op is the type of the change: "add", "remove", "weight", "health", "drain" or
	// "config".
	Op string `json:"op" enum:"add,remove,weight,health,drain,config"`
	// Node is the node to change. It is required for every type of change except "config".
	Node string `json:"node,omitempty"`
	// Weight is the new weight for a "weight" or "add" change. For "add", it defaults to
	// the node's previous weight, or to 100 for a new node.
	Weight *uint32 `json:"weight,omitempty"`
	// HealthPermille is the new health level for a "health" change.
	HealthPermille *uint32 `json:"health_permille,omitempty"`
	// Config is the new ring configuration for a "config" change.
	Config *RingConfig `json:"config,omitempty"`
}

// Simulation is the result of a simulation.
type Simulation struct {
	// Version is the ring version that the simulation started from.
	Version uint64 `json:"version"`
	// Effect is the combined effect of the changes.
	Effect Effect `json:"effect"`
	// Points is the number of ring points after the changes.
	Points int `json:"points"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}
