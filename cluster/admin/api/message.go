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
}

// Published is the response to an accepted publication.
type Published struct {
	// Stored is true if the publication was stored in the channel's history.
	Stored bool `json:"stored"`
}

// Message is one publication on a channel.
type Message struct {
	// Time is when the node received the publication. It is absent for publications read
	// from history.
	Time *time.Time `json:"time,omitempty"`
	// Seq is the publication's sequence number. It is absent if the channel has no history.
	Seq uint64 `json:"seq,omitempty"`
	// Sender is the publishing user. It is absent if the publisher was a backend or an
	// anonymous client. It is also absent if the channel rule does not enable the "sender"
	// option.
	Sender string `json:"sender,omitempty"`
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
	Messages []Message `json:"messages"`
}
