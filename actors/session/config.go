package session

import (
	"fmt"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// Default values for Config.
const (
	DefaultPingInterval   = 25 * time.Second
	DefaultPongTimeout    = 10 * time.Second
	DefaultResumeWindow   = 120 * time.Second // the same as Ably's default
	DefaultRetryAfter     = time.Second
	DefaultMaxChannels    = 128
	DefaultMaxRPCInFlight = 16
	DefaultRateMessages   = 100
	DefaultRateBurst      = 200
	DefaultRateBytes      = 1 << 20
)

// Config holds the protocol settings for all sessions of a node. It is embedded in
// actors.Config. See Check for the valid ranges.
type Config struct {
	// Node is the name of this node, as shown to clients and in logs. It is required.
	Node string
	// PingInterval is how long a client may be idle before the node pings it. The default
	// is 25s, because some mobile NATs drop a flow after 30s of inactivity.
	PingInterval time.Duration
	// PongTimeout is how long a client has to respond to a ping before its connection is
	// closed with cause.PongTimeout. It must be less than PingInterval. The default is 10s.
	PongTimeout time.Duration
	// ResumeWindow is the time within which a disconnected client can resume its session.
	// The default is 120s.
	ResumeWindow time.Duration
	// RetryAfter is the average reconnect delay that the node recommends when it
	// disconnects a client. Each client receives a random value between 0.5 and 1.5 times
	// this delay. The default is 1s.
	RetryAfter time.Duration
	// MaxChannels limits the number of subscriptions per connection. The default is 128.
	MaxChannels int
	// MaxMessageBytes is the message size limit that is advertised to clients. The I/O
	// engine enforces it. If it is 0, no limit is advertised.
	MaxMessageBytes int
	// MaxRPCInFlight limits the combined number of outstanding RPC and history requests per
	// connection. The default is 16.
	MaxRPCInFlight int
	// RateMessages and RateBurst limit the commands, pings and pongs that a connection may
	// send. RateMessages is the sustained number per second. Its default is 100, and 0
	// disables the limit. RateBurst is the burst size, which is 200 by default. Commands
	// over the limit fail with error 429. A client that exceeds the limit by another
	// RateBurst commands is disconnected with cause.RateLimited.
	//
	// Subscription-related commands have a separate allowance of 4*MaxChannels commands,
	// which refills in one minute.
	RateMessages, RateBurst int
	// RateBytes limits the message bytes per second that a connection may send. The burst
	// size is twice this value. The default is 1 MiB, and 0 means no limit.
	RateBytes int
	// Paths configures clients that connect to a URL with a suffix after /ws/TENANT. The
	// first matching entry applies. If no entry matches, the client cannot use any channel.
	Paths []Path
	// IsFiltered reports whether a filter examines a channel's subscribe commands, or else its
	// publish and update commands. It may be nil.
	IsFiltered func(subscribe bool, channel string) bool
	// Withhold limits what restricted sessions may read; see Session.SetRestricted.
	Withhold func(channel string, hasUser bool) Withheld
	// Tenant identifies settings whose rules are specific to one tenant. It is empty in the
	// settings that the other tenants share. See Session.UseSettings.
	Tenant string
	// Version increases whenever the limits or the paths are replaced.
	Version uint64
	// Variants lets the sessions that keep the limits of an earlier Version share their settings. It is
	// required unless Version is 0.
	Variants Cache
}

// Cache is a map that is safe for concurrent use, such as a sync.Map.
type Cache interface {
	Load(key any) (value any, ok bool)
	Store(key, value any)
}

// DefaultConfig returns the default settings. The caller must set Node.
func DefaultConfig() Config {
	return Config{
		PingInterval:   DefaultPingInterval,
		PongTimeout:    DefaultPongTimeout,
		ResumeWindow:   DefaultResumeWindow,
		RetryAfter:     DefaultRetryAfter,
		MaxChannels:    DefaultMaxChannels,
		MaxRPCInFlight: DefaultMaxRPCInFlight,
		RateMessages:   DefaultRateMessages,
		RateBurst:      DefaultRateBurst,
		RateBytes:      DefaultRateBytes,
	}
}

// The valid range for intervals and timeouts.
const (
	MinInterval = 20 * time.Millisecond // the periodic scan for timeouts is not precise enough for shorter intervals
	MaxInterval = time.Hour
)

// Check returns the name, value and valid range of the first invalid field. The name is
// empty if the configuration is valid.
func (c Config) Check() (field string, value any, want string) {
	switch {
	case c.Node == "":
		return "Node", `""`, "non-empty"
	case c.PingInterval < MinInterval || c.PingInterval > MaxInterval:
		return "PingInterval", c.PingInterval, "between 20ms and 1h"
	case c.PongTimeout < MinInterval || c.PongTimeout >= c.PingInterval:
		return "PongTimeout", c.PongTimeout, fmt.Sprintf("at least 20ms and less than PingInterval (%v)", c.PingInterval)
	case c.ResumeWindow < 0 || c.ResumeWindow > 24*time.Hour:
		return "ResumeWindow", c.ResumeWindow, "between 0 and 24h"
	case c.RetryAfter < 0 || c.RetryAfter > MaxInterval:
		return "RetryAfter", c.RetryAfter, "between 0 and 1h"
	case c.MaxChannels < 1 || c.MaxChannels > 10_000:
		return "MaxChannels", c.MaxChannels, "between 1 and 10000"
	case c.MaxMessageBytes < 0 || c.MaxMessageBytes > 1<<30:
		return "MaxMessageBytes", c.MaxMessageBytes, "between 0 and 1 GiB"
	case c.MaxRPCInFlight < 1 || c.MaxRPCInFlight > 10_000:
		return "MaxRPCInFlight", c.MaxRPCInFlight, "between 1 and 10000"
	case c.RateMessages < 0 || c.RateMessages > 1_000_000:
		return "RateMessages", c.RateMessages, "between 0 and 1000000"
	case c.RateBurst < 0 || c.RateBurst > 1_000_000 || c.RateMessages > 0 && c.RateBurst == 0:
		return "RateBurst", c.RateBurst, "between 1 and 1000000, or 0 if RateMessages is 0"
	case c.RateBytes < 0 || c.RateBytes > 1<<30:
		return "RateBytes", c.RateBytes, "between 0 and 1 GiB"
	}
	return "", nil, ""
}

// Settings is the configuration shared by a node's sessions. Create it with NewSettings.
type Settings struct {
	Config
	rule     func(channel string) (r *Rule, known bool)
	degraded func() (reason string)
	limits   *clientv1.Limits // the limits advertised to clients
	paths    []pathSettings   // one entry for each of Config.Paths

	// A session that speaks a dialect points to a copy of the settings, so that sessions need no
	// field for this property.
	isDialect   bool
	forDialects *Settings
}

// NewSettings combines c with two functions that supply the settings that can change at run
// time. The "rule" function looks up a channel's rule. The "degraded" function returns the
// reason why the node is degraded, or "" if the node is healthy.
func NewSettings(c Config, rule func(channel string) (r *Rule, known bool), degraded func() (reason string)) *Settings {
	s := &Settings{Config: c, rule: rule, degraded: degraded, limits: &clientv1.Limits{MessageBytes: uint64(c.MaxMessageBytes), Channels: uint32(c.MaxChannels), NumberedUpdates: true}}
	if c.RateMessages > 0 {
		s.limits.CommandsPerSecond, s.limits.CommandBurst = uint32(c.RateMessages), uint32(c.RateBurst)
	}
	dialects := *s
	s.forDialects, dialects.forDialects, dialects.isDialect = &dialects, &dialects, true
	return s.withPaths()
}

// variant identifies settings in which the advertised limits have been replaced.
type variant struct {
	base                                *Settings
	messageBytes, channels, rate, burst int
}

func (s *Settings) variantOf(base *Settings) variant {
	return variant{base, s.MaxMessageBytes, s.MaxChannels, s.RateMessages, s.RateBurst}
}

// keepAdvertised returns s with the advertised limits of old. A client relies on the limits that it was
// told, and could be disconnected if they were lowered.
func (s *Settings) keepAdvertised(old *Settings) *Settings {
	v := old.variantOf(s)
	if v == s.variantOf(s) {
		return s
	}
	if known, ok := s.Variants.Load(v); ok {
		return known.(*Settings)
	}
	c := s.Config
	c.Paths, c.MaxMessageBytes, c.MaxChannels, c.RateMessages, c.RateBurst = nil, v.messageBytes, v.channels, v.rate, v.burst
	kept := NewSettings(c, s.rule, s.degraded)
	s.Variants.Store(v, kept)
	return kept
}

// UseSettings replaces the session's settings if the given ones have another Config.Version or
// Config.Tenant. The latter changes when a reload adds the tenant's first scoped rule or removes its last one.
func (s *Session) UseSettings(config *Settings) { s.UseSettingsOn(config, s.path()) }

// UseSettingsOn is like UseSettings for a session whose path the caller stores; see ShedClaims.
func (s *Session) UseSettingsOn(config *Settings, path string) {
	if config.Version == s.config.Version && config.Tenant == s.config.Tenant {
		return
	}
	isDialect := s.config.isDialect
	if s.config = config.forPath(path).keepAdvertised(s.config); isDialect {
		s.UseDialect()
	}
}
