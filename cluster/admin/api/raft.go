package api

import (
	"encoding/json"
	"time"
)

// RaftServer describes a member of the Raft group.
type RaftServer struct {
	// ID is the node ID.
	ID string `json:"id"`
	// Addr is the node's peer address.
	Addr string `json:"addr"`
	// Voter is false if the member replicates the log but does not vote.
	Voter bool `json:"voter"`
	// Leader is true for the leader.
	Leader bool `json:"leader"`
	// Healthy is true if the autopilot considers the member healthy.
	Healthy bool `json:"healthy"`
	// Behind is the number of log entries that the member lacks. It is present only if the
	// member has failed to catch up for 10 seconds.
	Behind uint64 `json:"behind,omitempty"`
}

// RaftServers lists the members of the Raft group.
type RaftServers struct {
	// Servers is sorted by ID.
	Servers []RaftServer `json:"servers"`
	// Index is the index of the Raft configuration. To make a membership change
	// conditional, pass this index in the change request.
	Index uint64 `json:"index"`
	// Quorum is the number of voters that must be running for the Raft group to work.
	Quorum int `json:"quorum"`
	// Pending describes the next change that the leader will make to the set of voters. It is
	// absent if there is none, or if the response does not come from the leader.
	Pending string `json:"pending,omitempty"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// RaftStats holds the Raft statistics of the responding node.
type RaftStats struct {
	// Stats maps the name of each statistic to a human-readable value. The names come from
	// the Raft library.
	Stats map[string]string `json:"stats"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// RaftAutopilot is the leader's assessment of the health of the Raft group.
type RaftAutopilot struct {
	// Healthy is true if every voter is healthy.
	Healthy bool `json:"healthy"`
	// FailureTolerance is the number of voter failures that the group can currently
	// tolerate.
	FailureTolerance int `json:"failure_tolerance"`
	// Servers is sorted by ID.
	Servers []AutopilotServer `json:"servers"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// AutopilotServer is the leader's assessment of one Raft member.
type AutopilotServer struct {
	// ID is the node ID.
	ID string `json:"id"`
	// Voter is false if the member replicates the log but does not vote.
	Voter bool `json:"voter"`
	// Healthy is true if the member responds and is not far behind the leader.
	Healthy bool `json:"healthy"`
	// Reason explains why the member is unhealthy or is not a voter.
	Reason string `json:"reason,omitempty"`
}

// RaftMember identifies the member of the Raft group to remove, promote or demote.
type RaftMember struct {
	// ID is the node ID.
	ID string `json:"id"`
	// Index, if set, must match the index of the current Raft configuration.
	Index uint64 `json:"index,omitempty"`
}

// RaftTransfer is a request to transfer leadership.
type RaftTransfer struct {
	// To is the ID of the new leader. If it is absent, the most up-to-date voter is chosen.
	To string `json:"to,omitempty"`
}

// RaftDone is the response to an operation on the Raft group.
type RaftDone struct {
	// Outcome is "ok", or "unchanged" if the requested state was already in effect.
	Outcome string `json:"outcome" enum:"ok,unchanged"`
	// Message is an optional human-readable note.
	Message string `json:"message,omitempty"`
	// DryRun is true if the request was a dry run and changed nothing.
	DryRun bool `json:"dry_run"`
}

// Join is a request to add a node to the cluster.
type Join struct {
	// Node describes the joining node.
	Node JoinNode `json:"node"`
	// Token is a join token. It may be omitted by an operator or by a node that presents
	// its own certificate.
	Token string `json:"token,omitempty"`
	// Voter is true if the node asks to join the Raft group. In that case, the join token
	// must allow voters.
	Voter bool `json:"voter,omitempty"`
	// Cluster is the joining node's cluster.name setting. If it is set to a name other than
	// this cluster's, the request is rejected, because the existing members would refuse
	// the new node's connections.
	Cluster string `json:"cluster,omitempty"`
	// NATSRole is the role that the node has taken. A node that sets it lets a cluster with three NATS
	// servers switch to core nodes.
	NATSRole string `json:"nats_role,omitempty" enum:"core,client"`
}

// JoinNode describes a node that is joining the cluster.
type JoinNode struct {
	// ID is the node's unique ID. It consists of 1 to 64 letters, digits, underscores and
	// hyphens.
	ID string `json:"id"`
	// Incarnation identifies the current run of the node. It increases with each restart.
	Incarnation uint64 `json:"incarnation"`
	// PublicURL is the ws:// or wss:// URL that clients connect to.
	PublicURL string `json:"public_url"`
	// PeerAddr is the host:port that other nodes connect to.
	PeerAddr string `json:"peer_addr"`
	// AdminURL is the URL of the node's admin API.
	AdminURL string `json:"admin_url"`
	// Zone is the free-form name of the node's failure domain.
	Zone string `json:"zone,omitempty"`
	// Pool is the node's pool. It is empty for the default pool.
	Pool string `json:"pool,omitempty"`
	// Program is the hawser version that the node runs.
	Program string `json:"program,omitempty"`
	// Weight is the node's relative capacity, from 0 to 10000. The default is 100.
	Weight *uint32 `json:"weight,omitempty"`
	// MaxSessions is the node's session limit. The default of 0 means no limit.
	MaxSessions uint32 `json:"max_sessions,omitempty"`
	// CommandSet is the newest version of the Raft commands that the node supports.
	CommandSet uint32 `json:"command_set"`
	// NATSRoute is the address at which other NATS servers connect to the node's embedded
	// NATS server. It is absent if the node has no embedded server.
	NATSRoute string `json:"nats_route,omitempty"`
}

// Joined is the response that a node receives when it joins the cluster successfully.
type Joined struct {
	// ClusterID is the cluster's ID. The joining node must store it.
	ClusterID string `json:"cluster_id"`
	// ModifyIndex is the Raft index of the last change to the cluster state, after the node
	// was added.
	ModifyIndex uint64 `json:"modify_index"`
	// Version is the version of the placement ring after the node was added.
	Version uint64 `json:"version"`
	// Leader is the ID of the leader.
	Leader string `json:"leader"`
	// Member is true if the node is now in the Raft group. In that case, the leader will
	// connect to the node.
	Member bool `json:"member"`
	// Voters lists the voters that the node can contact.
	Voters []Peer `json:"voters"`
	// DryRun is true if the request was a dry run and changed nothing.
	DryRun bool `json:"dry_run"`
}

// Peer holds the addresses of a node.
type Peer struct {
	// ID is the node ID.
	ID string `json:"id"`
	// PeerAddr is the host:port that other nodes connect to.
	PeerAddr string `json:"peer_addr"`
	// AdminURL is the URL of the node's admin API.
	AdminURL string `json:"admin_url"`
}

// CreateToken is a request to create a join token.
type CreateToken struct {
	// Uses is the number of times that the token can be used. The default is 1, and 0 means
	// unlimited.
	Uses *uint32 `json:"uses,omitempty"`
	// TTLSeconds is the token's lifetime in seconds. The default is one hour and the
	// maximum is 30 days.
	TTLSeconds uint32 `json:"ttl_seconds,omitempty"`
	// Voter allows nodes that use the token to join the Raft group. The default is true. A node that
	// joins without this right can never replace a voter.
	Voter bool `json:"voter,omitempty"`
	// NoVote sends false as the "voter" field. Otherwise, a Go client sends true, whatever Voter is.
	NoVote bool `json:"-"`
}

// MarshalJSON implements json.Marshaler. It gives the zero value the defaults of the API.
func (t CreateToken) MarshalJSON() ([]byte, error) {
	type fields CreateToken
	return json.Marshal(struct {
		fields
		Voter bool `json:"voter"`
	}{fields(t), !t.NoVote})
}

// Token is a join token without its secret.
type Token struct {
	// ID identifies the token.
	ID string `json:"id"`
	// Expires is when the token expires.
	Expires time.Time `json:"expires"`
	// UsesLeft is the number of times that the token can still be used. A value of 0 means
	// that there is no limit.
	UsesLeft uint32 `json:"uses_left"`
	// Voter is true if nodes that use the token may join the Raft group.
	Voter bool `json:"voter"`
}

// CreatedToken is a new join token.
type CreatedToken struct {
	// Token describes the new token.
	Token Token `json:"token"`
	// Secret is the value that a node presents when it joins. It is returned only once,
	// because the cluster stores only its SHA-256 hash.
	Secret string `json:"secret"`
	// JoinURL is the first argument for "hawser cluster join". It is absent unless the
	// cluster was created with "hawser cluster init".
	JoinURL string `json:"join_url,omitempty"`
	// JoinToken is the second argument for "hawser cluster join". It has the same value as
	// secret, which then also identifies the cluster's certificate authority. It is absent if
	// join_url is absent.
	JoinToken string `json:"join_token,omitempty"`
	// ModifyIndex is the Raft index of the last change to the cluster state, after the
	// token was created.
	ModifyIndex uint64 `json:"modify_index"`
	// DryRun is true if the request was a dry run. The secret is not valid in that case.
	DryRun bool `json:"dry_run"`
}

// Tokens is the list of join tokens.
type Tokens struct {
	// Tokens is sorted by ID.
	Tokens []Token `json:"tokens"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}
