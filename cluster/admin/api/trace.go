package api

import "time"

// TraceQuery selects the user, session or channel to trace within a tenant. Exactly one of
// User, Session, Channel and All must be set.
type TraceQuery struct {
	Tenant, User, Session, Channel string
	All                            bool // selects all events of the tenant
}

// TraceEvent is one event from /v1/trace.
type TraceEvent struct {
	// Time is the time of the event, according to the node's clock.
	Time time.Time `json:"time"`
	// Node is the node where the event occurred. It is absent if the event concerns several
	// nodes.
	Node string `json:"node,omitempty"`
	// What is the event type. A "following" event is sent first, and again whenever a node
	// joins or leaves the trace. An "omitted" event reports dropped events. The other types
	// are "client accepted", "token refused", "command refused", "subscribed",
	// "unsubscribed", "left" (unsubscribed because the connection ended), "published",
	// "delivered", "not delivered" and "connection closed". The trace of a whole tenant
	// also has "backend publish", "backend update" and "backend refused".
	What string `json:"what"`
	// Session and User identify the client, if the event concerns one.
	Session string `json:"session,omitempty"`
	User    string `json:"user,omitempty"`
	// Channel is the channel that the event concerns, if any.
	Channel string `json:"channel,omitempty"`
	// Seq is the publication's sequence number, if the channel has history.
	Seq uint64 `json:"seq,omitempty"`
	// Reached is the number of connections that the publication was queued for. Missed is
	// the number of connections that did not receive the publication because they were too
	// slow or were closing.
	Reached int `json:"reached,omitempty"`
	Missed  int `json:"missed,omitempty"`
	// Detail is additional human-readable information.
	Detail string `json:"detail,omitempty"`
}

// MessageTrace is the delivery status of one publication on a channel with history.
type MessageTrace struct {
	// Tenant, Channel and Seq identify the publication.
	Tenant  string `json:"tenant"`
	Channel string `json:"channel"`
	Seq     uint64 `json:"seq"`
	// Stored is when the publication was stored. Stream is the name of the JetStream stream
	// that holds it.
	Stored time.Time `json:"stored"`
	Stream string    `json:"stream"`
	// Bytes is the size of the payload. Sender is the publishing user. Sender is absent if
	// the publisher was a backend or an anonymous client. It is also absent if the channel
	// rule does not enable the "sender" option.
	Bytes  int    `json:"bytes"`
	Sender string `json:"sender,omitempty"`
	// MessageID is the publication's Nats-Msg-Id, if it has one.
	MessageID string `json:"message_id,omitempty"`
	// Nodes lists the nodes that responded, sorted by ID.
	Nodes []MessageNode `json:"nodes"`
	// Unanswered lists the nodes that did not respond in time.
	Unanswered []string `json:"unanswered,omitempty"`
	// Notes explains which delivery details are no longer available.
	Notes []string `json:"notes"`
}

// MessageNode is the delivery status of a publication on one node.
type MessageNode struct {
	// Node is the ID of the node that reported this status.
	Node string `json:"node"`
	// State is "delivered", "forgotten", "late" or "idle". The value "forgotten" means that
	// the node read the publication but no longer has the details. The value "late" means
	// that the node has not read it yet. The value "idle" means that the node currently has
	// no subscribers.
	State string `json:"state" enum:"delivered,forgotten,late,idle"`
	// Subscribers is the current number of subscribed connections on the node.
	Subscribers uint64 `json:"subscribers"`
	// Reached is the number of connections that the publication was queued for. Missed is
	// the number of connections that did not receive the publication because they were too
	// slow or were closing. Both fields are set only in the "delivered" state.
	Reached int `json:"reached"`
	Missed  int `json:"missed"`
	// Filtered is the number of connections whose subscription filter did not match the
	// publication's tags. It is set only in the "delivered" state.
	Filtered int `json:"filtered"`
}
