package api

import "time"

// Node describes a cluster member. It combines the node's record in the ring with the
// status from its heartbeats.
type Node struct {
	// ID is the node's unique ID. It consists of 1 to 64 letters, digits, underscores and
	// hyphens.
	ID string `json:"id"`
	// Incarnation identifies the current run of the node. It increases with each restart.
	Incarnation uint64 `json:"incarnation"`
	// State is the node's lifecycle state.
	State string `json:"state" enum:"joining,active,draining,down,left"`
	// StateSince is when the node entered its current state.
	StateSince time.Time `json:"state_since"`
	// Reason explains why the node is in its current state.
	Reason string `json:"reason,omitempty"`
	// Weight is the node's relative capacity, from 0 to 10000. The nominal weight is 100. A
	// node with weight 0 is not assigned new sessions.
	Weight uint32 `json:"weight"`
	// HealthPermille is the node's health level in thousandths: 0, 250, 500, 750 or 1000.
	// The node's weight is scaled by this fraction.
	HealthPermille uint32 `json:"health_permille"`
	// HealthReason explains why health_permille is below 1000. It is absent at full health.
	HealthReason string `json:"health_reason,omitempty"`
	// SharePercent is the percentage of the ring that the node owns.
	SharePercent float64 `json:"share_percent"`
	// MaxSessions is the node's session limit, or 0 if it has none.
	MaxSessions uint32 `json:"max_sessions"`
	// PublicURL is the URL that clients connect to.
	PublicURL string `json:"public_url"`
	// PeerAddr is the host:port that other nodes connect to.
	PeerAddr string `json:"peer_addr"`
	// AdminURL is the URL of the node's admin API.
	AdminURL string `json:"admin_url"`
	// Zone is the free-form name of the node's failure domain.
	Zone string `json:"zone"`
	// Pool is the node's pool. It is empty for the default pool.
	Pool string `json:"pool,omitempty"`
	// NATSRole is "core" if the node runs one of the cluster's NATS servers, and "client" if it connects
	// to a core node instead. It is absent if NATS is external or standalone.
	NATSRole string `json:"nats_role,omitempty" enum:"core,client"`
	// Program is the hawser version that the node runs.
	Program string `json:"program"`
	// CommandSet is the newest version of the Raft commands that the node supports.
	CommandSet uint32 `json:"command_set"`
	// VoterEligible is true if the node is allowed to become a voter.
	VoterEligible bool `json:"voter_eligible"`
	// Leader is true for the Raft leader.
	Leader bool `json:"leader"`
	// Joined is when the node first joined the cluster.
	Joined time.Time `json:"joined"`
	// ModifyIndex is the Raft index of the last change to the node's record. Send it in the
	// If-Match header to make a later change conditional.
	ModifyIndex uint64 `json:"modify_index"`
	// Drain holds the settings of the drain in progress. It is present only while the node
	// is draining.
	Drain *Drain `json:"drain,omitempty"`
	// PausedSince is when the node announced that it is replacing its process for an upgrade.
	// It is present only during the pause, in which the node is not evicted.
	PausedSince *time.Time `json:"paused_since,omitempty"`
	// Status is taken from the node's latest heartbeat. It is absent if the server that
	// handled the request has not received such a heartbeat.
	Status *NodeStatus `json:"status,omitempty"`
}

// NodeStatus combines a node's latest heartbeat with the failure detector's assessment.
type NodeStatus struct {
	// HeartbeatAgeMS is the time since the last heartbeat, in milliseconds.
	HeartbeatAgeMS int64 `json:"heartbeat_age_ms"`
	// Suspect explains why the node is suspected of having failed. It is absent if no
	// failure is suspected.
	Suspect string `json:"suspect,omitempty"`
	// ScorePermille is the node's smoothed health score, in thousandths. The score
	// determines the health level.
	ScorePermille uint32 `json:"score_permille"`
	// Recovering is true if the node's weight is still reduced, although the cause has ended.
	Recovering bool `json:"recovering,omitempty"`
	// CoreNode is the core node whose NATS server a client node uses. It is absent for other
	// nodes, and for nodes that run an older version.
	CoreNode string `json:"core_node,omitempty"`
	// Ready is true if the node's /readyz check passes.
	Ready bool `json:"ready"`
	// Version is the ring version that the node is using.
	Version uint64 `json:"version"`
	// Sessions is the number of sessions on the node.
	Sessions uint32 `json:"sessions"`
	// Connections is the number of client connections on the node.
	Connections uint32 `json:"connections"`
	// CPUPermille is the node's CPU usage, in thousandths of one core.
	CPUPermille uint32 `json:"cpu_permille"`
	// LoopLagUS is the 99th percentile of the node's scheduling delay, in microseconds.
	LoopLagUS uint32 `json:"loop_lag_us"`
	// ErrorsPermille is the fraction of handshakes, publications and deliveries that
	// failed, in thousandths.
	ErrorsPermille uint32 `json:"errors_permille"`
	// MovesPending is the number of sessions that a draining node has yet to move.
	MovesPending uint32 `json:"moves_pending"`
	// MovesDone is the number of sessions that the current drain has moved. If the node has
	// left the cluster, the number refers to its final drain.
	MovesDone uint64 `json:"moves_done"`
	// Reports is true if the node reports its own problems. It is false for nodes that run
	// an older version.
	Reports bool `json:"reports"`
	// Troubles lists the problems that the node reports.
	Troubles []Trouble `json:"troubles,omitempty"`
	// Unsure lists the results of the node's inconclusive checks, which may or may not
	// indicate problems.
	Unsure []Trouble `json:"unsure,omitempty"`
	// Release identifies the software release that the node runs. It is the value of
	// node.release, or the hawser version if that key is not set. The cluster uses it to
	// compare the nodes that run one release with the remaining nodes.
	Release string `json:"release,omitempty"`
	// ReleaseJitter describes the jitter that the node's software release causes in client
	// round-trip times. It is absent if this release performs as well as the other
	// releases.
	ReleaseJitter string `json:"release_jitter,omitempty"`
	// DifferentSettings lists the configuration keys that must be equal on all nodes, but
	// in which this node differs from the largest group of nodes. If several groups are
	// equally large, the key is listed for all of their nodes. Nodes that run an older
	// version are not compared.
	DifferentSettings []string `json:"different_settings,omitempty"`
	// DiffersFrom lists the IDs of the nodes in those groups.
	DiffersFrom []string `json:"differs_from,omitempty"`
	// SettingsVersion is the version of the stored settings that the node uses. It is absent if the node
	// uses its files.
	SettingsVersion uint64 `json:"settings_version,omitempty"`
	// PendingRestart lists the configuration keys that the node's last reload could not
	// apply, because they require a restart.
	PendingRestart []string `json:"pending_restart,omitempty"`
}

// Trouble is a problem that needs an operator's attention.
type Trouble struct {
	// What is a human-readable description of the problem.
	What string `json:"what"`
	// Runbook is the anchor of the relevant section in RUNBOOK.md.
	Runbook string `json:"runbook"`
}

// Nodes lists all nodes in the cluster.
type Nodes struct {
	// Nodes is sorted by ID.
	Nodes []Node `json:"nodes"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// Drain holds the settings for moving all sessions off a node.
type Drain struct {
	// ID identifies the drain.
	ID string `json:"id"`
	// Rate is the number of sessions to move per second. If it is 0, the node moves 2% of
	// its sessions per second, but at least 50 sessions per second.
	Rate uint32 `json:"rate"`
	// Deadline is when the remaining clients are disconnected. It is absent if the drain
	// has no deadline.
	Deadline *time.Time `json:"deadline,omitempty"`
	// Leave is true if the node will leave the cluster once it has no sessions.
	Leave bool `json:"leave"`
}

// DrainProgress reports the progress of a drain.
type DrainProgress struct {
	// Node is the ID of the draining node.
	Node string `json:"node"`
	// State is the node's lifecycle state. It changes from "draining" to "left" if the node
	// leaves after the drain.
	State string `json:"state" enum:"joining,active,draining,down,left"`
	// Drain holds the drain's settings. It is absent if the node is not draining.
	Drain *Drain `json:"drain,omitempty"`
	// Known is true once the node has reported the progress of its drain. Until then, all
	// progress figures are 0.
	Known bool `json:"known"`
	// Pending is the number of sessions and relayed clients that have yet to move.
	Pending uint64 `json:"pending"`
	// Relayed is the number of clients that have yet to move and whose traffic this node
	// relays to other nodes. These clients either have no other address to connect to or
	// are still being routed to this node by a load balancer.
	Relayed uint64 `json:"relayed"`
	// Waiting is the number of clients that were asked to move to another node but are
	// still connected. These clients are disconnected when cluster.move_within elapses.
	Waiting uint64 `json:"waiting,omitempty"`
	// Done is the number of sessions that have left the node during this drain.
	Done uint64 `json:"done"`
	// Percent is the percentage of the drain that is complete.
	Percent float64 `json:"percent"`
	// Rate is the effective drain rate, in sessions per second.
	Rate uint32 `json:"rate"`
	// ETASeconds is the estimated time until the node has no sessions, based on the rate
	// and the deadline. Once every client has been asked to move, the value is the time
	// until the last client is disconnected. The estimate excludes relayed clients.
	ETASeconds uint64 `json:"eta_seconds"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// SetWeight is a request to change a node's weight.
type SetWeight struct {
	// Weight is the node's new weight, from 0 to 10000. The nominal weight is 100. The
	// weight affects only new sessions. Existing sessions move only during a drain or a
	// rebalance.
	Weight *uint32 `json:"weight"`
}

// StartDrain is a request to take a node out of the ring and move its sessions. If the node
// is already draining, omitted fields keep their current values.
type StartDrain struct {
	// Rate is the number of sessions to move per second. If it is 0 (the default), the node
	// moves 2% of its sessions per second, but at least 50 sessions per second.
	Rate *uint32 `json:"rate,omitempty"`
	// TimeoutSeconds is the number of seconds to wait before the remaining clients are
	// disconnected. If it is 0 (the default), the drain has no deadline.
	TimeoutSeconds *uint32 `json:"timeout_seconds,omitempty"`
	// Leave makes the node leave the cluster once it has no sessions. The default is false.
	Leave *bool `json:"leave,omitempty"`
	// Reason is a free-text explanation for the drain.
	Reason string `json:"reason,omitempty"`
}

// RestartNode is a request to stop a node so that its supervisor restarts it.
type RestartNode struct {
	// Incarnation, if set, must match the node's current incarnation number, which
	// increases with each restart. The check prevents a repeated request from restarting
	// the node twice.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Force restarts the node even if the cluster has no leader, a quorum depends on the node, or no
	// other node can take over its sessions. The cluster may then be unavailable until the node is back.
	Force bool `json:"force,omitempty"`
	// Reason is a free-text explanation for the audit log.
	Reason string `json:"reason,omitempty"`
}

// RemoveNode is a request to remove a node from the cluster.
type RemoveNode struct {
	// Force allows an active node to be removed. It does not allow a removal that would cost a quorum.
	Force bool `json:"force,omitempty"`
	// Abandon allows the node to be removed even if its NATS server stores the only copy of
	// some JetStream data. That data may be a whole stream or only the stream's latest
	// publications, and it is lost when the node is removed.
	Abandon bool `json:"abandon,omitempty"`
	// Reason is a free-text explanation for the audit log.
	Reason string `json:"reason,omitempty"`
}
