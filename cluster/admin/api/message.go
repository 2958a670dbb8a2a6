package api

import (
	"encoding/json"
	"time"
)

// PublishMessage is a request to publish to a channel.
type PublishMessage struct {
	// Data is the payload and may be any JSON value. A string is published as plain text,
	// without its quotes.
	Data json.RawMessage `json:"data"`
	// Event is an optional event name for subscribers to dispatch on.
	Event string `json:"event,omitempty"`
}

// Published is the response to an accepted publication.
type Published struct {
	// Stored is true if the publication was stored in the channel's history.
	Stored bool `json:"stored"`
	// Epoch is the "incarnation" of the publication's position. It is absent if the channel
	// has no history.
	Epoch string `json:"epoch,omitempty"`
	// Seq is the publication's sequence number. It is absent if the channel has no history.
	Seq uint64 `json:"seq,omitempty"`
}

// Purged confirms that the history or the state of a channel was deleted.
type Purged struct {
	// Tenant is the tenant that the channel belongs to.
	Tenant string `json:"tenant"`
	// Channel is the name of the channel.
	Channel string `json:"channel"`
}

// Message is one publication on a channel.
type Message struct {
	// Time is when the node received the publication or, for a publication read from history,
	// when it was stored.
	Time *time.Time `json:"time,omitempty"`
	// Seq is the publication's sequence number. It is absent if the channel has no history.
	Seq uint64 `json:"seq,omitempty"`
	// Sender is the publishing user. It is absent if the publisher was a backend or an
	// anonymous client. It is also absent if the channel rule does not enable the "sender"
	// option.
	Sender string `json:"sender,omitempty"`
	// Event is the event name that the publisher set, if any.
	Event string `json:"event,omitempty"`
	// Text is the payload, truncated to 4 KiB. It is absent for a binary payload.
	Text string `json:"text,omitempty"`
	// Bytes is the full size of the payload.
	Bytes int `json:"bytes"`
	// Omitted is the number of preceding publications that were skipped because they
	// arrived too fast.
	Omitted int `json:"omitted,omitempty"`
}

// Messages holds the most recent publications in a channel's history, from oldest to
// newest.
type Messages struct {
	// Messages lists the publications, from oldest to newest.
	Messages []Message `json:"messages"`
}
