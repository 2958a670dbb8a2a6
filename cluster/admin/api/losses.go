package api

import "time"

// Losses groups lost connections by their common factors.
type Losses struct {
	// Since is the start of the examined period.
	Since time.Time `json:"since"`
	// Lost is the number of connections that ended unexpectedly. It excludes connections
	// that the client, an operator or the cluster closed deliberately.
	Lost int `json:"lost"`
	// Compared is the number of lost connections that were analyzed. Only the most recent
	// 20,000 are included.
	Compared int `json:"compared"`
	// Groups lists the groups of similar losses, with the largest group first.
	Groups []LossGroup `json:"groups"`
	// Replaced counts, for each node, the connections that ended because the client resumed
	// its session on a new connection. These connections are not included in the "lost"
	// field.
	Replaced map[string]int `json:"replaced,omitempty"`
	// Releases contains one message for each release that currently causes jitter in client
	// round-trip times. This information is available only on voters.
	Releases []string `json:"releases,omitempty"`
}

// LossGroup is a group of connections that were lost in a similar way.
type LossGroup struct {
	// Text is a human-readable description of the common factors.
	Text string `json:"text"`
	// Count is the number of connections in the group.
	Count int `json:"count"`
	// Cause and EndedBy describe how the connections ended. See AutopsyEntry.
	Cause   string `json:"cause"`
	EndedBy string `json:"ended_by"`
	// Network is the IP network that contains all clients in the group. It is absent if the
	// clients connected from different networks.
	Network string `json:"network,omitempty"`
	// Nodes is the number of connections lost on each node.
	Nodes map[string]int `json:"nodes"`
	// First and Last are the times of the first and last loss in the group.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}
