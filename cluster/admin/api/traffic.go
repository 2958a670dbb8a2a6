package api

import "time"

// Traffic is a time series of cluster-wide traffic.
type Traffic struct {
	// StepSeconds is the length of the period that each sample covers, in seconds.
	StepSeconds int `json:"step_seconds"`
	// Steps lists the samples from oldest to newest. A sample includes only the nodes that
	// were running at the time.
	Steps []TrafficStep `json:"steps"`
	// Unanswered lists the nodes that did not respond in time. Their newest traffic is not
	// included.
	Unanswered []string `json:"unanswered,omitempty"`
}

// TrafficStep holds the traffic statistics for one sampling period. Counts are totals for
// the period, not rates per second.
type TrafficStep struct {
	// Time is the start of the sampling period.
	Time time.Time `json:"time"`
	// Partial is true if the sample lacks a node that belonged to the cluster when the sample
	// was collected.
	Partial bool `json:"partial,omitempty"`
	// Connections is the number of open connections at the end of the sampling period.
	Connections uint64 `json:"connections"`
	// Opened is the number of connections that were opened.
	Opened uint64 `json:"opened"`
	// Closed counts the connections that were closed, by cause. Those of a crashed node count as
	// node_lost in the period in which the cluster recorded the crash.
	Closed map[string]uint64 `json:"closed"`
	// Refused is the number of rejected handshakes.
	Refused uint64 `json:"refused"`
	// Received is the number of messages received from clients. ReceivedBytes is their
	// total size.
	Received      uint64 `json:"received"`
	ReceivedBytes uint64 `json:"received_bytes"`
	// Delivered is the number of publications queued for clients. WrittenBytes is the total
	// number of bytes sent to clients.
	Delivered    uint64 `json:"delivered"`
	WrittenBytes uint64 `json:"written_bytes"`
	// Dropped is the number of publications that were not delivered to clients.
	Dropped uint64 `json:"dropped"`
	// LatencyMS is the mean round-trip time from a node through NATS and back, in
	// milliseconds. It is absent if there was no measurement.
	LatencyMS float64 `json:"latency_ms,omitempty"`
	// APICalls is the number of calls that backends made to hawser's application API over
	// HTTP, gRPC and NATS. Older nodes do not report this field or the fields that follow
	// it.
	APICalls uint64 `json:"api_calls,omitempty"`
	// APIErrors is the number of application API calls that failed.
	APIErrors uint64 `json:"api_errors,omitempty"`
	// APIPublications is the number of publications that the application API accepted.
	APIPublications uint64 `json:"api_publications,omitempty"`
	// NATSMessages is the number of messages that nodes received from NATS for their clients,
	// from any publisher. A publication counts once for each node that has a subscriber.
	NATSMessages uint64 `json:"nats_messages,omitempty"`
	// HookCalls is the number of hook requests sent to the backend.
	HookCalls uint64 `json:"hook_calls,omitempty"`
	// HookErrors is the number of hook requests that did not receive a valid response.
	HookErrors uint64 `json:"hook_errors,omitempty"`
}

// Topology describes the components of a deployment and the network connections between
// them.
type Topology struct {
	// Parts lists the components of the deployment: clients, load balancers, nodes, NATS
	// and backends.
	Parts []Part `json:"parts"`
	// Links lists the network connections between the components of the deployment, such as
	// from a load balancer to a node. Each entry starts at the component that opens the
	// connection.
	Links []Link `json:"links"`
	// Omitted is the number of node-to-node relay links that were left out of the response.
	// Only the 100 relay links with the most clients are included.
	Omitted int `json:"omitted,omitempty"`
	// Unanswered lists the nodes that did not respond in time. Their network connections
	// are not included.
	Unanswered []string `json:"unanswered,omitempty"`
}

// Part is one component of a deployment, such as a node or a load balancer.
type Part struct {
	// ID uniquely identifies the component within the topology.
	ID string `json:"id"`
	// Kind is the type of the component.
	Kind string `json:"kind" enum:"clients,balancer,node,nats,application"`
	// Name is the display name.
	Name string `json:"name"`
	// State is "ok", "warning" or "failed".
	State string `json:"state" enum:"ok,warning,failed"`
	// Core is true for a core node, provided that the cluster also has client nodes.
	Core bool `json:"core,omitempty"`
	// CoreNode is the ID of the core node that a client node uses.
	CoreNode string `json:"core_node,omitempty"`
	// Count is the number of client connections on the component.
	Count uint64 `json:"count,omitempty"`
	// Text describes the component's status, including the reason for a warning or failure.
	Text string `json:"text,omitempty"`
}

// NodePart returns the ID of a node's Part.
func NodePart(node string) string { return "node/" + node }

// Link is a network connection from one component of a deployment to another.
type Link struct {
	// From and To are the IDs of the components at the two ends of the connection.
	From string `json:"from"`
	To   string `json:"to"`
	// Kind is the type of traffic on the link. It is "clients" for direct or relayed client
	// connections, "messages" for messages, and "questions" for requests about nodes and
	// clients.
	Kind string `json:"kind" enum:"clients,messages,questions"`
	// State is "ok", "warning" or "failed".
	State string `json:"state" enum:"ok,warning,failed"`
	// Count is the number of client connections that use the link.
	Count uint64 `json:"count,omitempty"`
	// Text describes the link, including the reason for a warning or failure.
	Text string `json:"text,omitempty"`
}

// The possible states of the components and connections in a Topology.
const (
	StateOK      = "ok"
	StateWarning = "warning"
	StateFailed  = "failed"
)
