package api

import "time"

// Enroll is a request for the files that a machine needs to become a node.
type Enroll struct {
	// Token is a join token. The request does not count as a use of the token.
	Token string `json:"token"`
	// Node is the ID that the new node will have.
	Node string `json:"node"`
	// Program is the hawser version on the machine. If it is set, at least one node must run
	// the same version.
	Program string `json:"program,omitempty"`
}

// Enrollment contains the cluster's secrets and configuration.
type Enrollment struct {
	// CACert contains the PEM certificates of the trusted certificate authorities.
	CACert string `json:"ca_cert"`
	// CAKey is the PEM private key with which each node issues its own certificate.
	CAKey string `json:"ca_key"`
	// Config is the text of the leader's configuration file.
	Config string `json:"config"`
	// Settings holds the leader's settings from node.env, variables and flags, by configuration
	// key. Settings that describe the leader's machine are omitted.
	Settings map[string]string `json:"settings"`
	// Files holds the files in the configuration directory that the configuration refers to.
	Files []EnrollmentFile `json:"files"`
	// Members lists the nodes of the cluster.
	Members []EnrollmentMember `json:"members"`
	// Voter is true if the token allows the node to join the Raft group.
	Voter bool `json:"voter"`
}

// EnrollmentFile is a file for a new node.
type EnrollmentFile struct {
	// Path is relative to the configuration directory.
	Path string `json:"path"`
	// Base64 is the file's content in standard base64 encoding.
	Base64 string `json:"base64"`
}

// EnrollmentMember holds the addresses at which a new node must be able to reach a member.
type EnrollmentMember struct {
	// ID is the node ID.
	ID string `json:"id"`
	// Up is true if the node is joining, active or draining.
	Up bool `json:"up"`
	// AdminURL is the URL of the node's admin API.
	AdminURL string `json:"admin_url"`
	// PeerAddr is the host:port of the node's peer port.
	PeerAddr string `json:"peer_addr"`
	// NATSRoute is the host:port for NATS routes. It is absent if the node runs no NATS server.
	NATSRoute string `json:"nats_route,omitempty"`
}

// CheckPorts asks the leader to connect to a machine that is about to join.
type CheckPorts struct {
	// Token is a join token. The request does not count as a use of the token.
	Token string `json:"token"`
	// Addresses lists up to three addresses in the form host:port.
	Addresses []string `json:"addresses"`
	// Greeting is the text, of 16 to 64 bytes, that the machine sends on each connection. The
	// leader sends nothing.
	Greeting string `json:"greeting"`
}

// CheckedPorts is the result of a CheckPorts request.
type CheckedPorts struct {
	// From is the ID of the node that opened the connections.
	From string `json:"from"`
	// Unreachable lists the addresses from which the node did not receive the greeting.
	Unreachable []string `json:"unreachable"`
}

// RefundToken describes a join token that was used by a node whose setup then failed.
type RefundToken struct {
	// Token is the join token.
	Token string `json:"token"`
	// Expires is the token's original expiry time.
	Expires time.Time `json:"expires"`
	// Voter is true if the token allows nodes to join the Raft group. The default is true.
	Voter bool `json:"voter" optional:"true"`
}
