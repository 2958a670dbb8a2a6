package actors

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"hawser/actors/internal/recent"
	"hawser/actors/session"
	"hawser/proto/names"
)

// Defaults of Config, beside those of session.Config.
const (
	DefaultConnectTimeout   = 10 * time.Second
	DefaultRetryAfter       = session.DefaultRetryAfter
	DefaultOutboxBytes      = 256 << 10
	DefaultOutboxTotalBytes = 256 << 20
	DefaultRecoveryBytes    = 1 << 20
	DefaultHotMessages      = 256
	DefaultHotAge           = 60 * time.Second
	DefaultHotBytes         = 1 << 20
	DefaultHotTotalBytes    = 64 << 20
	DefaultLinger           = 10 * time.Second
)

// The language of channel rules is that of package session.
type (
	// Rule gives the channels of a pattern their class.
	Rule        = session.Rule
	Access      = session.Access
	Destination = session.Destination
	SlowPolicy  = session.SlowPolicy
	Degraded    = session.Degraded
	// Path says what clients of a longer path may do.
	Path = session.Path
)

// The words of rules.
const (
	Refuse, Allow, ByToken, ByApp = session.Refuse, session.Allow, session.ByToken, session.ByApp

	ToApp, ToChannel, ToHook = session.ToApp, session.ToChannel, session.ToHook

	SlowDisconnect, SlowDropOldest, SlowConflate = session.SlowDisconnect, session.SlowDropOldest, session.SlowConflate

	ServeDegraded, RefuseDegraded = session.ServeDegraded, session.RefuseDegraded
)

// DegradedHistory is the reason for System.SetDegraded if only channels with history are affected.
const DegradedHistory = session.DegradedHistory

// Config tunes the actors of one node. Start from DefaultConfig.
type Config struct {
	session.Config
	// Shards is the number of shard actors. 0 means one per CPU that Go uses.
	Shards int
	// ConnectTimeout bounds the time from the handshake to a verified connect
	// command. Default 10s.
	ConnectTimeout time.Duration
	// ConnectByApp has Deps.Decider decide about each client that connects, and about
	// new tokens.
	ConnectByApp bool
	// OutboxBytes bounds what waits for one client. Beyond it publications are
	// dropped where Rule.Slow allows, and else the client is closed with
	// cause.SlowConsumer. Default 256 KiB.
	OutboxBytes int
	// OutboxTotalBytes bounds what waits behind full sockets, all clients
	// together; a frame counts once for each client it waits for. Beyond it
	// those with the most give way, as for OutboxBytes. Default 256 MiB. At
	// least OutboxBytes.
	OutboxTotalBytes int
	// RecoveryBytes is how much may wait for one client beside OutboxBytes
	// while it gets what it has missed. A subscription that would need more is
	// answered with recovered false. Default 1 MiB. 0: OutboxBytes is all.
	RecoveryBytes int
	// HotMessages, HotAge and HotBytes bound what is kept in memory of each
	// channel with history and local subscribers, for clients that come back;
	// with its encodings. What is older costs them a question to the broker.
	// HotMessages 0 keeps nothing. Defaults 256, 60s and 1 MiB.
	HotMessages, HotBytes int
	HotAge                time.Duration
	// HotTotalBytes bounds that for all channels together; beyond it the one
	// that has been quiet longest gives way. Default 64 MiB. At least HotBytes.
	HotTotalBytes int
	// Linger is how long a channel with history stays as it is after its last
	// local subscriber left, so that clients whose connections broke find its
	// hot buffer when they come back. Default 10s. 0 gives it up at once. See
	// maxLingering for the bound.
	Linger time.Duration
	// Rules are the channel classes, in order.
	Rules []Rule
}

// DefaultConfig has every default, no rule and no node name.
func DefaultConfig() Config {
	return Config{
		Config:           session.DefaultConfig(),
		ConnectTimeout:   DefaultConnectTimeout,
		OutboxBytes:      DefaultOutboxBytes,
		OutboxTotalBytes: DefaultOutboxTotalBytes,
		RecoveryBytes:    DefaultRecoveryBytes,
		HotMessages:      DefaultHotMessages,
		HotAge:           DefaultHotAge,
		HotBytes:         DefaultHotBytes,
		HotTotalBytes:    DefaultHotTotalBytes,
		Linger:           DefaultLinger,
	}
}

// Validate reports the first field that cannot work, with its value and range.
func (c Config) Validate() error {
	bad := func(field string, value any, want string) error {
		return fmt.Errorf("actors: %s %v: want %s", field, value, want)
	}
	if field, value, want := c.Config.Check(); field != "" {
		return bad(field, value, want)
	}
	switch {
	case c.Shards < 0 || c.Shards > 1024:
		return bad("Shards", c.Shards, "0 to 1024")
	case c.ConnectTimeout < session.MinInterval || c.ConnectTimeout > session.MaxInterval:
		return bad("ConnectTimeout", c.ConnectTimeout, "20ms to 1h")
	case c.OutboxBytes < 4<<10 || c.OutboxBytes > 1<<30:
		return bad("OutboxBytes", c.OutboxBytes, "4096 to 1 GiB")
	case c.OutboxTotalBytes < c.OutboxBytes || c.OutboxTotalBytes > 1<<40:
		return bad("OutboxTotalBytes", c.OutboxTotalBytes, fmt.Sprintf("OutboxBytes %d to 1 TiB", c.OutboxBytes))
	case c.RecoveryBytes < 0 || c.RecoveryBytes > 1<<30:
		return bad("RecoveryBytes", c.RecoveryBytes, "0 to 1 GiB")
	case c.HotMessages < 0 || c.HotMessages > 100_000:
		return bad("HotMessages", c.HotMessages, "0 to 100000")
	case c.HotAge < 0 || c.HotAge > 24*time.Hour:
		return bad("HotAge", c.HotAge, "0 to 24h")
	case c.HotBytes < 0 || c.HotBytes > 1<<30:
		return bad("HotBytes", c.HotBytes, "0 to 1 GiB")
	case c.HotTotalBytes < c.HotBytes || c.HotTotalBytes > 1<<40:
		return bad("HotTotalBytes", c.HotTotalBytes, fmt.Sprintf("HotBytes %d to 1 TiB", c.HotBytes))
	case c.Linger < 0 || c.Linger > session.MaxInterval:
		return bad("Linger", c.Linger, "0 to 1h")
	}
	for i, r := range c.Rules {
		if err := names.CheckPattern(r.Pattern); err != nil {
			return fmt.Errorf("actors: Rules[%d]: %w", i, err)
		}
		if r.Slow > SlowConflate {
			return bad(fmt.Sprintf("Rules[%d].Slow", i), r.Slow, "a SlowPolicy")
		}
		if r.Degraded > RefuseDegraded {
			return bad(fmt.Sprintf("Rules[%d].Degraded", i), r.Degraded, "a Degraded")
		}
	}
	return nil
}

// settings are a Config whose rules can change while sessions run.
type settings struct {
	Config   // immutable but for Rules, which is not read
	sessions *session.Settings
	rules    atomic.Pointer[[]Rule]
	binary   atomic.Bool // a rule has Bytes: else no publication has to look for its own
	// degraded is why the node cannot deliver; nil while it can.
	degraded atomic.Pointer[degradation]
}

func newSettings(c Config) *settings {
	s := &settings{Config: c}
	s.sessions = session.NewSettings(c.Config, s.rule, s.whyDegraded)
	s.setRules(c.Rules)
	return s
}

func (s *settings) setRules(rules []Rule) {
	s.rules.Store(&rules)
	s.binary.Store(slices.ContainsFunc(rules, func(r Rule) bool { return r.Bytes }))
}

// isBinary reports whether the rule of a channel has Bytes.
func (s *settings) isBinary(channel string) bool {
	rule, _ := s.rule(channel)
	return rule.Bytes
}

// rule finds the rule of a channel.
func (s *settings) rule(channel string) (Rule, bool) {
	return session.FindRule(*s.rules.Load(), channel)
}

// tailLimits are what the hot buffer of one channel may hold.
func (s *settings) tailLimits() recent.Limits {
	return recent.Limits{Messages: s.HotMessages, Bytes: s.HotBytes, Age: int32(s.HotAge.Milliseconds())}
}
