package tenants

import "time"

// The names of the limits that can cause a refusal. They appear in Usage, in error messages
// and in metric labels. The first four are fields of Limits. The others protect a node's
// resources, and are derived from the tenant's limits and the node's settings.
const (
	LimitConnections    = "connections"
	LimitMessages       = "messages_per_second"
	LimitHistoryBytes   = "history_bytes"
	LimitStateBytes     = "state_bytes"
	LimitConnectionRate = "connection_rate" // new connections per second
	LimitSockets        = "sockets"         // sockets beyond the connection limit
	LimitPending        = "pending"         // publications, RPCs or history reads that wait for NATS
	LimitDisk           = "disk"            // writes to a stream that uses too much disk space
)

// LimitNames lists the names of all limits.
var LimitNames = [...]string{LimitConnections, LimitMessages, LimitHistoryBytes, LimitStateBytes, LimitConnectionRate, LimitSockets, LimitPending, LimitDisk}

// Usage is a tenant's use of the whole cluster, as known to one node.
type Usage struct {
	Connections         int64   `json:"connections"`
	MessagesPerSecond   float64 `json:"messages_per_second"`
	DeliveriesPerSecond float64 `json:"deliveries_per_second"`
	HistoryBytes        int64   `json:"history_bytes"`
	StateBytes          int64   `json:"state_bytes"`
	// DiskBytes is the disk space of the tenant's streams on the node where they use the most.
	DiskBytes int64 `json:"disk_bytes,omitempty"`
	// AtLimit lists the limits that have caused a refusal during the last minute.
	AtLimit []string `json:"at_limit,omitempty"`

	// Since is when the node began to count the remaining fields.
	Since          time.Time `json:"since,omitzero"`
	Messages       uint64    `json:"messages"`
	Deliveries     uint64    `json:"deliveries"`
	DeliveredBytes uint64    `json:"delivered_bytes"`
	// Refused counts the refusals by the name of the limit.
	Refused map[string]uint64 `json:"refused,omitempty"`
}
