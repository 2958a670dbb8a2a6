package api

import "time"

// Webhooks lists the webhooks in configuration order.
type Webhooks struct {
	// Webhooks contains one entry for each configured webhook.
	Webhooks []Webhook `json:"webhooks"`
}

// Webhook is the delivery status of a webhook, as last saved by the node that sends its
// events.
type Webhook struct {
	// Name is the webhook's name in the configuration.
	Name string `json:"name"`
	// URL is the receiver's URL, with any query and password removed.
	URL string `json:"url"`
	// Node is the node that sends the events. It is empty if no node has started sending.
	Node string `json:"node,omitempty"`
	// Saved is when the sending node last saved this delivery status.
	Saved *time.Time `json:"saved,omitempty"`
	// Waiting is the number of events queued for delivery, up to 10,000. Further events
	// remain in the session journal.
	Waiting int `json:"waiting"`
	// Oldest is the time of the oldest queued event. It is absent if the queue is empty.
	Oldest *time.Time `json:"oldest,omitempty"`
	// Down explains why the receiver is not accepting any events. It is absent if the
	// receiver is up.
	Down string `json:"down,omitempty"`
	// DownSince is when requests to the receiver began to fail.
	DownSince *time.Time `json:"down_since,omitempty"`
	// Failing lists the users whose events the receiver rejects, along with the reason. It
	// is absent if there are no such users or if the receiver is down.
	Failing string `json:"failing,omitempty"`
	// Backlogs is the number of sessions, users and tenants that have both failing
	// deliveries and further events waiting in the session journal. Those events are not
	// included in the "waiting" field.
	Backlogs int `json:"backlogs,omitempty"`
	// Dead is the number of events that the webhook gave up delivering. Replaying the
	// webhook resends them.
	Dead int `json:"dead"`
	// Replaying is the number of previously undeliverable events that are currently being
	// resent.
	Replaying int `json:"replaying"`
}

// Replayed is the response to a webhook replay.
type Replayed struct {
	// Events is the number of events that will be resent.
	Events int `json:"events"`
}
