package api

import "time"

// Losses summarizes the client connections that were lost recently, grouped by what they
// have in common.
type Losses struct {
	// Since is the start of the period that the summary covers.
	Since time.Time `json:"since"`
	// Lost is the number of connections that ended unexpectedly. It excludes connections
	// that the client, an operator or the cluster closed deliberately, such as those whose
	// token expired or was revoked.
	Lost int `json:"lost"`
	// Compared is the number of lost connections that were analyzed. Only the most recent
	// 20,000 are included.
	Compared int `json:"compared"`
	// Groups lists the groups of connections that were lost in a similar way, with the
	// largest group first.
	Groups []LossGroup `json:"groups"`
	// Replaced is the number of connections on each node that ended because the client
	// resumed its session on a new connection. These connections are not included in the
	// "lost" field.
	Replaced map[string]int `json:"replaced,omitempty"`
	// Disconnects holds the disconnect rate and the time to reconnect. Older nodes do not report
	// this field.
	Disconnects *Disconnects `json:"disconnects,omitempty"`
	// Releases contains one warning for each software release that currently causes jitter
	// in client round-trip times. This information is available only on Raft voters.
	Releases []string `json:"releases,omitempty"`
}

// LossGroup is a group of connections that were lost in a similar way.
type LossGroup struct {
	// Text is a human-readable description of what the lost connections have in common.
	Text string `json:"text"`
	// Count is the number of connections in the group.
	Count int `json:"count"`
	// Cause and EndedBy describe how the connections ended. See AutopsyEntry.
	Cause   string `json:"cause"`
	EndedBy string `json:"ended_by"`
	// Network is the IP network that contains all clients in the group. It is absent if the
	// clients connected from different networks.
	Network string `json:"network,omitempty"`
	// Protocol is the protocol that all clients in the group speak. It is absent for hawser's
	// own protocols and for a group with several protocols. See Session.Protocol.
	Protocol string `json:"protocol,omitempty"`
	// Nodes is the number of connections lost on each node.
	Nodes map[string]int `json:"nodes"`
	// First and Last are the times at which the first and last connections in the group
	// were lost.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}
