package api

import "time"

// Transfer is the part of a rebalance that moves sessions from one node to another.
type Transfer struct {
	// From is the source node.
	From string `json:"from"`
	// To is the destination node.
	To string `json:"to"`
	// Sessions is the number of sessions to move.
	Sessions uint32 `json:"sessions"`
	// Moved is the number of sessions that have arrived at the destination node, according
	// to the latest progress report.
	Moved uint32 `json:"moved"`
}

// Rebalance describes an operation that moves sessions between nodes until each node's
// session count is proportional to its weight.
type Rebalance struct {
	// ID identifies the rebalance. It can be passed to the pause, resume and cancel
	// operations.
	ID string `json:"id"`
	// State is the current state of the rebalance.
	State string `json:"state" enum:"running,paused,cancelled,done"`
	// Rate is the number of sessions moved per second, across the cluster.
	Rate uint32 `json:"rate"`
	// Started is when the rebalance started.
	Started time.Time `json:"started"`
	// Reason is a free-text explanation for the rebalance.
	Reason string `json:"reason,omitempty"`
	// Transfers is sorted by source node and then by destination node.
	Transfers []Transfer `json:"transfers"`
	// Sessions is the total number of sessions to move.
	Sessions uint64 `json:"sessions"`
	// Moved is the number of sessions that have arrived at their destination nodes.
	Moved uint64 `json:"moved"`
	// Percent is the percentage of the sessions that have moved.
	Percent float64 `json:"percent"`
	// ETASeconds is the minimum time until the rebalance finishes at the current rate. It
	// is 0 unless the rebalance is running.
	ETASeconds uint64 `json:"eta_seconds"`
	// Shortfall explains why a rebalance finished before every node had its target number
	// of sessions. It is set only by GET /v1/rebalance, and only until the node that
	// reported the reason restarts.
	Shortfall string `json:"shortfall,omitempty"`
	// Nodes lists the target and current number of sessions for each node. The current
	// number is in the "before" field. The list is set only by GET /v1/rebalance.
	Nodes []PlanNode `json:"nodes,omitempty"`
}

// RebalanceStatus is the response to GET /v1/rebalance.
type RebalanceStatus struct {
	// Rebalance is the current or most recent rebalance. It is absent if there has never
	// been one.
	Rebalance *Rebalance `json:"rebalance,omitempty"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// StartRebalance is a request to plan or start a rebalance.
type StartRebalance struct {
	// Rate is the number of sessions to move per second, across the cluster. The default is
	// 200.
	Rate uint32 `json:"rate,omitempty"`
	// Reason is a free-text explanation for the rebalance.
	Reason string `json:"reason,omitempty"`
	// Transfers lists the transfers from an earlier plan. The "moved" field of each
	// transfer is ignored. If the list is absent, a new plan is computed.
	Transfers []Transfer `json:"transfers,omitempty"`
}

// RebalancePlan describes the sessions that a rebalance would move.
type RebalancePlan struct {
	// Transfers lists the moves that bring every node within 5% of its target number of
	// sessions. The plan moves as few sessions as possible. The list is empty if the
	// cluster is already balanced.
	Transfers []Transfer `json:"transfers"`
	// Sessions is the total number of sessions to move.
	Sessions uint64 `json:"sessions"`
	// Rate is the number of sessions to move per second.
	Rate uint32 `json:"rate"`
	// ETASeconds is the estimated duration of the rebalance, in seconds.
	ETASeconds uint64 `json:"eta_seconds"`
	// Nodes lists each node's session count before and after the rebalance.
	Nodes []PlanNode `json:"nodes"`
	// Source identifies the responding node. Pass its modify_index in If-Match to start the
	// rebalance only if the state has not changed.
	Source Source `json:"source"`
}

// PlanNode describes one node in a rebalance plan.
type PlanNode struct {
	// Node is the node ID.
	Node string `json:"node"`
	// Share is the node's target number of sessions, based on its weight and health.
	Share uint64 `json:"share"`
	// Before is the node's current number of sessions.
	Before uint64 `json:"before"`
	// After is the node's number of sessions after the rebalance.
	After uint64 `json:"after"`
}

// RebalanceRef identifies a rebalance.
type RebalanceRef struct {
	// ID is the ID of the rebalance. If it is absent, the current rebalance is used.
	ID string `json:"id,omitempty"`
}
