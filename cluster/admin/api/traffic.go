package api

import "time"

// Traffic is a time series of cluster-wide traffic.
type Traffic struct {
	// StepSeconds is the duration of each sample.
	StepSeconds int `json:"step_seconds"`
	// Steps lists the samples from oldest to newest. A sample includes only the nodes that
	// were running at the time.
	Steps []TrafficStep `json:"steps"`
	// Unanswered lists the nodes that did not respond in time. Their traffic is not
	// included.
	Unanswered []string `json:"unanswered,omitempty"`
}

// TrafficStep is one traffic sample. Counts are totals for the sample, not rates per
// second.
type TrafficStep struct {
	// Time is the start of the sample.
	Time time.Time `json:"time"`
	// Connections is the number of open connections at the end of the sample.
	Connections uint64 `json:"connections"`
	// Opened is the number of connections that were opened.
	Opened uint64 `json:"opened"`
	// Closed counts the connections that were closed, by cause.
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
	// APICalls is the number of calls to the application API over HTTP, gRPC and NATS.
	// Older nodes do not report this field or the fields that follow it.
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

// Topology describes the components of the cluster and the links between them.
type Topology struct {
	// Parts lists the clients, load balancers, nodes, NATS and backends.
	Parts []Part `json:"parts"`
	// Links lists the links between parts. Each link starts at the part that opens the
	// connection.
	Links []Link `json:"links"`
	// Omitted is the number of relay links between nodes that were left out. Only the 100
	// largest relay links are included.
	Omitted int `json:"omitted,omitempty"`
	// Unanswered lists the nodes that did not respond in time. Their links are not
	// included.
	Unanswered []string `json:"unanswered,omitempty"`
}

// Part is one component in a Topology.
type Part struct {
	// ID is unique among the parts.
	ID string `json:"id"`
	// Kind is the type of the component.
	Kind string `json:"kind" enum:"clients,balancer,node,nats,application"`
	// Name is the display name.
	Name string `json:"name"`
	// State is "ok", "warning" or "failed".
	State string `json:"state" enum:"ok,warning,failed"`
	// Count is the number of client connections on the component.
	Count uint64 `json:"count,omitempty"`
	// Text describes the component's status, including the reason for a warning or failure.
	Text string `json:"text,omitempty"`
}

// Link is a connection from one part to another.
type Link struct {
	// From and To are the IDs of the linked parts.
	From string `json:"from"`
	To   string `json:"to"`
	// Kind is the type of traffic: "clients" (direct or relayed client connections),
	// "messages", or "questions" (requests about nodes and clients).
	Kind string `json:"kind" enum:"clients,messages,questions"`
	// State is "ok", "warning" or "failed".
	State string `json:"state" enum:"ok,warning,failed"`
	// Count is the number of client connections that use the link.
	Count uint64 `json:"count,omitempty"`
	// Text describes the link, including the reason for a warning or failure.
	Text string `json:"text,omitempty"`
}

// The states of parts and links.
const (
	StateOK      = "ok"
	StateWarning = "warning"
	StateFailed  = "failed"
)
