package config

import (
	"time"

	"hawser/proto/support/channelrule"
)

// ChannelRule grants access to the channels that match a pattern.
type ChannelRule = channelrule.Rule

// Values of the options of a ChannelRule.
const (
	Allow, ByToken, ByUser, ByApp    = channelrule.Allow, channelrule.ByToken, channelrule.ByUser, channelrule.ByApp
	Refuse, BySubscriber             = channelrule.Refuse, channelrule.BySubscriber
	ToApp, ToChannel, ToHook         = channelrule.ToApp, channelrule.ToChannel, channelrule.ToHook
	Disconnect, DropOldest, Conflate = channelrule.Disconnect, channelrule.DropOldest, channelrule.Conflate
	Fire, History, State             = channelrule.Fire, channelrule.History, channelrule.State
)

// PathRule allows clients to connect to URL paths below /ws/TENANT/. It applies to the
// paths that match its pattern.
type PathRule struct {
	// Path is a pattern for the part of the URL after the tenant, such as kiosk/*. The wildcard
	// "*" matches one segment, and a final ">" matches one or more. Required.
	Path string `yaml:"path" accepts:"pattern"`
	// Raw makes this a path for the application's own protocol. The connect hook decides before the
	// handshake completes, and each message goes to the message hook. The value is the frame type in
	// which publications and direct messages arrive. By default, clients speak hawser's protocol.
	Raw string `yaml:"raw,omitempty" accepts:"text or binary"`
	// Subprotocols lists the WebSocket subprotocols of a raw path. A client must offer one of
	// them.
	Subprotocols []string `yaml:"subprotocols,omitempty"`
	// Hooks is the URL of a raw path's own connect and message hooks, in the format of hooks.url. This
	// connect hook is called regardless of hooks.connect, and also receives the Authorization header. If
	// the value is empty, the path uses hooks.url. A tenant's own hooks take precedence over both.
	Hooks string `yaml:"hooks,omitempty" accepts:"URL"`
	// LoginTimeout closes a connection on a raw path if it still has no user after this time. If the
	// value is 0, connections may stay anonymous.
	LoginTimeout time.Duration `yaml:"login_timeout,omitempty" range:"0s..1h"`
	// Heartbeat is a message that the node itself sends to each client on a raw path, once per
	// heartbeat_interval. On a binary path, write it in base64.
	Heartbeat string `yaml:"heartbeat,omitempty"`
	// HeartbeatInterval is the time between heartbeats, at least 1s. If the value is 0, the interval is 3s.
	HeartbeatInterval time.Duration `yaml:"heartbeat_interval,omitempty" range:"0s..1h"`
	// AutoReplies lists the messages on a raw path that the node answers without calling the backend,
	// such as [{message: PING, reply: PONG}]. A message without a reply is dropped. On a binary path,
	// write both in base64.
	AutoReplies []AutoReply `yaml:"auto_replies,omitempty" accepts:"list"`
	// Channels restricts the clients on this path to channels that match one of the listed
	// patterns. The channel rules still control access. An empty list means no restriction.
	Channels []string `yaml:"channels,omitempty"`
	// MaxChannels overrides edge.max_channels for the clients on this path. If the value is
	// 0, edge.max_channels applies.
	MaxChannels int `yaml:"max_channels,omitempty" range:"0..10000"`
	// RateMessages overrides edge.rate_messages for the clients on this path. If the value
	// is 0, edge.rate_messages applies.
	RateMessages int `yaml:"rate_messages,omitempty" range:"0..1000000"`
	// RateBurst overrides edge.rate_burst for the clients on this path. If the value is 0,
	// edge.rate_burst applies.
	RateBurst int `yaml:"rate_burst,omitempty" range:"0..1000000"`
	// RateBytes overrides edge.rate_bytes for the clients on this path. If the value is 0,
	// edge.rate_bytes applies.
	RateBytes Size `yaml:"rate_bytes,omitempty" range:"0B..1GiB"`
}
