package api

import "time"

// Channel describes a pub/sub channel, including its configuration rule, its subscribers on
// each node and its history.
type Channel struct {
	// Tenant and Channel identify the channel.
	Tenant  string `json:"tenant"`
	Channel string `json:"channel"`
	// Subject is the NATS subject that backends use to publish to the channel. It is empty
	// for a state channel.
	Subject string `json:"subject"`
	// Rule is the first rule in the responding node's configuration that matches the
	// channel. If no rule matches, this field is absent and clients receive an "unknown
	// channel" error.
	Rule *ChannelRule `json:"rule,omitempty"`
	// RuleOptions lists every option of the rule that applies to its class, with defaults filled in,
	// in the order of the configuration reference. Nodes of earlier releases omit this field.
	RuleOptions []RuleOption `json:"rule_options,omitempty"`
	// Subscribers is the number of subscribed connections on all nodes that responded.
	Subscribers uint64 `json:"subscribers"`
	// Nodes lists the nodes that responded, sorted by ID.
	Nodes []ChannelNode `json:"nodes"`
	// Unanswered lists the nodes that did not respond in time. Their subscribers are not
	// counted.
	Unanswered []string `json:"unanswered,omitempty"`
	// History describes the channel's stored publications. It is absent if the channel has
	// no history or its JetStream stream is unavailable.
	History *ChannelHistory `json:"history,omitempty"`
	// State describes the keys of a state channel. It is absent for other channels and if the
	// JetStream stream is unavailable.
	State *ChannelState `json:"state,omitempty"`
	// Presence counts the channel's members. It is absent if the rule does not enable presence
	// or the members cannot be read at the moment.
	Presence *ChannelPresence `json:"presence,omitempty"`
	// Notes lists possible reasons why a client is not receiving publications, with the
	// most likely reason first.
	Notes []string `json:"notes"`
}

// Channels lists the busiest channels, ordered by publication rate and then by subscriber
// count.
type Channels struct {
	// Channels is sorted with the busiest channel first. Each node reports only its 200
	// busiest channels.
	Channels []BusyChannel `json:"channels"`
	// Unheard lists channels without subscribers to which a client or the application API has
	// published in the last 15 minutes, newest first. It covers at most 8 tenants.
	Unheard []UnheardChannel `json:"unheard,omitempty"`
	// Unanswered lists the nodes that did not respond in time. Their subscribers are not
	// counted.
	Unanswered []string `json:"unanswered,omitempty"`
}

// UnheardChannel is a channel that is published to but has no subscribers.
type UnheardChannel struct {
	// Tenant and Channel identify the channel.
	Tenant  string `json:"tenant"`
	Channel string `json:"channel"`
	// LastTime is the time of the last publication or update.
	LastTime time.Time `json:"last_time"`
}

// BusyChannel summarizes the activity of a channel that has subscribers.
type BusyChannel struct {
	// Tenant and Channel identify the channel.
	Tenant  string `json:"tenant"`
	Channel string `json:"channel"`
	// Subscribers is the number of subscribed connections on all nodes that responded.
	Subscribers uint64 `json:"subscribers"`
	// PerSecond is the number of publications per second over the last 10 to 20 seconds.
	PerSecond float64 `json:"per_second"`
}

// ChannelRule is the configuration entry that applies to a channel.
type ChannelRule struct {
	// Number is the rule's position in the configured list of channel rules, starting at 1.
	// The first matching rule applies.
	Number int `json:"number"`
	// Implied is true if the tenant's Pusher app has adjusted the configured rule, or has
	// supplied the whole rule. In the second case, the rule's number is 0.
	Implied bool `json:"implied,omitempty"`
	// Pattern is the rule's channel name pattern.
	Pattern string `json:"pattern"`
	// Subscribe and Publish control client access: "allow" (all clients), "token" (clients
	// whose token grants access), "user" (the user that the channel names), "app" (clients
	// that a hook allows) or "refuse" (no clients). Publish can also be "subscriber" (clients
	// that are subscribed to the channel).
	Subscribe string `json:"subscribe" enum:"allow,token,user,app,refuse"`
	Publish   string `json:"publish" enum:"allow,token,user,subscriber,app,refuse"`
	// PublishTo is the destination of the messages that clients publish: "app", "channel"
	// or "hook".
	PublishTo string `json:"publish_to" enum:"app,channel,hook"`
	// Class is the delivery class: "fire" (at most once), "history" (stored in a
	// JetStream stream) or "state" (a map of keys).
	Class string `json:"class" enum:"fire,history,state"`
	// Slow is the policy for clients that read too slowly.
	Slow string `json:"slow" enum:"disconnect,drop_oldest,conflate"`
	// Presence is true if presence tracking is enabled for the channel.
	Presence bool `json:"presence"`
	// HistoryMessages is the number of publications retained per channel, or 0 if the
	// channel has no history.
	HistoryMessages int `json:"history_messages"`
	// HistorySeconds is how long publications are retained, in seconds, or 0 if the channel
	// has no history.
	HistorySeconds uint64 `json:"history_seconds"`
	// Shared is true if the channel is the same channel in all linked regions.
	Shared bool `json:"shared,omitempty"`
	// Home is the region that stores the history or the state of a shared channel.
	Home string `json:"home,omitempty"`
}

// RuleOption is one option of a channel rule.
type RuleOption struct {
	// Key is the option's key in the configuration, such as "history_age".
	Key string `json:"key"`
	// Value is written as in the configuration, such as "24h" or "true".
	Value string `json:"value"`
}

// ChannelNode describes the state of a channel on one node.
type ChannelNode struct {
	// Node is the node ID.
	Node string `json:"node"`
	// Subscribers is the number of subscribed connections on the node.
	Subscribers uint64 `json:"subscribers"`
	// ReadSeq is the sequence number of the last publication that the node has read from
	// the channel's history. It is 0 if the node has no subscribers or the channel has no
	// history.
	ReadSeq uint64 `json:"read_seq"`
}

// ChannelPresence counts the members of one channel.
type ChannelPresence struct {
	// Sessions is the number of members, including those that have just lost their connection.
	Sessions int `json:"sessions"`
	// Users is the number of distinct users. Each anonymous session counts as one user.
	Users int `json:"users"`
}

// ChannelState describes the keys of one state channel.
type ChannelState struct {
	// Stream is the name of the JetStream stream.
	Stream string `json:"stream"`
	// Keys is the number of keys.
	Keys int `json:"keys"`
	// Streaming is the number of keys that hold an answer that has not ended.
	Streaming int `json:"streaming"`
	// Bytes is the size of the state, and MaxBytes is its limit.
	Bytes    int `json:"bytes"`
	MaxBytes int `json:"max_bytes"`
	// Incarnation and Seq are the position of the state.
	Incarnation string `json:"incarnation"`
	Seq         uint64 `json:"seq"`
	// LastTime records when the channel was last written. It is absent if nothing is stored.
	LastTime *time.Time `json:"last_time,omitempty"`
}

// ChannelHistory describes the stored publications of one channel.
type ChannelHistory struct {
	// Stream is the name of the JetStream stream.
	Stream string `json:"stream"`
	// Messages is the number of publications stored for the channel.
	Messages uint64 `json:"messages"`
	// FirstSeq and LastSeq are the sequence numbers of the oldest and newest publications.
	// Both are 0 if the history is empty.
	FirstSeq uint64 `json:"first_seq"`
	LastSeq  uint64 `json:"last_seq"`
	// FirstTime and LastTime record when the oldest and newest publications were stored.
	// Both are absent if the history is empty.
	FirstTime *time.Time `json:"first_time,omitempty"`
	LastTime  *time.Time `json:"last_time,omitempty"`
}
