package actors

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/internal/recent"
	"hawser/actors/session"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/memlimit"
)

// Default values for Config. Package session defines the defaults for the embedded
// session.Config.
const (
	DefaultConnectTimeout = 10 * time.Second
	DefaultRetryAfter     = session.DefaultRetryAfter
	DefaultOutboxBytes    = 256 << 10
	DefaultRecoveryBytes  = 1 << 20
	DefaultHotMessages    = 256
	DefaultHotAge         = 60 * time.Second
	DefaultHotBytes       = 1 << 20
	DefaultLinger         = 10 * time.Second
)

// These aliases let callers fill in a Config without importing further packages.
type (
	// Rule defines the permissions and features of the channels that match a pattern.
	Rule = channelrule.Rule
	// Path holds the restrictions for clients whose URL has a suffix after /ws/TENANT/.
	Path = session.Path
)

// DegradedHistory is the reason to pass to System.SetDegraded if only channels with history
// are affected.
const DegradedHistory = session.DegradedHistory

// Config holds the settings for a System. Start with DefaultConfig.
type Config struct {
	session.Config
	// Shards is the number of shard actors. If it is 0, GOMAXPROCS is used.
	Shards int
	// ConnectTimeout limits the time from the handshake until the connect command succeeds.
	// The default is 10s.
	ConnectTimeout time.Duration
	// ConnectByApp, if true, requires Deps.Decider to approve every new connection and
	// every token refresh.
	ConnectByApp bool
	// OutboxBytes limits the amount of data queued for one client. When the limit is
	// exceeded, publications are dropped if Rule.Slow allows it. Otherwise, the connection
	// is closed with cause.SlowConsumer. The default is 256 KiB.
	OutboxBytes int
	// OutboxTotalBytes limits the total amount of data queued for all clients whose sockets
	// are full. A shared frame is counted once for each client. When the limit is exceeded,
	// the clients with the largest backlogs are treated as if they had exceeded
	// OutboxBytes. The same limit applies separately to large replies; see replyBudget.
	// It must be at least OutboxBytes. The default is memlimit.Outboxes.
	OutboxTotalBytes int
	// RecoveryBytes is the outbox space that a client may use in addition to OutboxBytes
	// while it receives missed publications. If the missed publications need more space,
	// the client receives recovered:false. The default is 1 MiB. A value of 0 disables the
	// additional space.
	RecoveryBytes int
	// HotMessages, HotAge and HotBytes limit each hot buffer, which caches the recent
	// publications of a channel that has history and local subscribers. HotBytes includes
	// the encoded frames. Clients that need older publications recover them from the
	// broker. Setting HotMessages to 0 disables the buffer. The defaults are 256 messages,
	// 60s and 1 MiB.
	HotMessages, HotBytes int
	HotAge                time.Duration
	// HotTotalBytes limits the total size of all hot buffers. When the limit is exceeded,
	// the buffer of the least recently active channel is evicted. The limit must be at
	// least HotBytes. The default is memlimit.HotBuffers.
	HotTotalBytes int
	// Linger is how long the node stays subscribed to a channel after the last local
	// subscriber leaves. It applies only to channels with history and lets reconnecting
	// clients recover from the hot buffer. The default is 10s. If Linger is 0, the node
	// unsubscribes immediately. At most maxLingering channels can linger at a time.
	Linger time.Duration
	// Rules sets the permissions and features of channels. The first rule that matches a
	// channel's name applies.
	Rules []Rule
}

// DefaultConfig returns the default settings, with no channel rules. The caller must set
// the Node field.
func DefaultConfig() Config {
	return Config{
		Config:           session.DefaultConfig(),
		ConnectTimeout:   DefaultConnectTimeout,
		OutboxBytes:      DefaultOutboxBytes,
		OutboxTotalBytes: memlimit.Outboxes.Bytes(),
		RecoveryBytes:    DefaultRecoveryBytes,
		HotMessages:      DefaultHotMessages,
		HotAge:           DefaultHotAge,
		HotBytes:         DefaultHotBytes,
		HotTotalBytes:    memlimit.HotBuffers.Bytes(),
		Linger:           DefaultLinger,
	}
}

// Validate returns an error that describes the first invalid field, or nil if the
// configuration is valid.
func (c Config) Validate() error {
	bad := func(field string, value any, want string) error {
		return fmt.Errorf("actors: invalid %s %v: must be %s", field, value, want)
	}
	if field, value, want := c.Config.Check(); field != "" {
		return bad(field, value, want)
	}
	switch {
	case c.Shards < 0 || c.Shards > 1024:
		return bad("Shards", c.Shards, "between 0 and 1024")
	case c.ConnectTimeout < session.MinInterval || c.ConnectTimeout > session.MaxInterval:
		return bad("ConnectTimeout", c.ConnectTimeout, "between 20ms and 1h")
	case c.OutboxBytes < 4<<10 || c.OutboxBytes > 1<<30:
		return bad("OutboxBytes", c.OutboxBytes, "between 4096 and 1 GiB")
	case c.OutboxTotalBytes < c.OutboxBytes:
		return bad("OutboxTotalBytes", c.OutboxTotalBytes, fmt.Sprintf("at least OutboxBytes (%d)", c.OutboxBytes))
	case c.RecoveryBytes < 0 || c.RecoveryBytes > 1<<30:
		return bad("RecoveryBytes", c.RecoveryBytes, "between 0 and 1 GiB")
	case c.HotMessages < 0 || c.HotMessages > 100_000:
		return bad("HotMessages", c.HotMessages, "between 0 and 100000")
	case c.HotAge < 0 || c.HotAge > 24*time.Hour:
		return bad("HotAge", c.HotAge, "between 0 and 24h")
	case c.HotBytes < 0 || c.HotBytes > 1<<30:
		return bad("HotBytes", c.HotBytes, "between 0 and 1 GiB")
	case c.HotTotalBytes < c.HotBytes:
		return bad("HotTotalBytes", c.HotTotalBytes, fmt.Sprintf("at least HotBytes (%d)", c.HotBytes))
	case c.Linger < 0 || c.Linger > session.MaxInterval:
		return bad("Linger", c.Linger, "between 0 and 1h")
	}
	for i, r := range c.Rules {
		if err := r.Validate(); err != nil {
			return fmt.Errorf("actors: invalid Rules[%d]: %w", i, err)
		}
	}
	return nil
}

// settings holds a Config together with the state that can change at run time, such as the
// channel rules.
type settings struct {
	Config  // as at startup; the fields "rules" and "current" hold the values that can change
	current atomic.Pointer[limitSettings]
	scoped  atomic.Pointer[map[string]*session.Settings] // replaces current.sessions for the tenants in a rule's scope
	rules   atomic.Pointer[[]Rule]
	typed   atomic.Bool // true if any channel rule sets Rule.Data; if false, the encoder skips the rule lookup
	// degraded describes why the node cannot deliver messages. It is nil while the node is
	// healthy.
	degraded atomic.Pointer[degradation]
	changing sync.Mutex // held while the rules or the limits are replaced
}

func newSettings(c Config) *settings {
	s := &settings{Config: c}
	s.storeLimits(c)
	s.setRules(c.Rules)
	return s
}

func (s *settings) setRules(rules []Rule) {
	rules = slices.Clone(rules)
	scoped := map[string]*session.Settings{}
	for i, r := range rules {
		rules[i] = r.Resolve()
		if r.Scope == nil {
			continue
		}
		for tenant := range r.Scope.Tenants {
			if scoped[tenant] == nil {
				rule := func(channel string) (*Rule, bool) { return s.tenantRule(tenant, channel) }
				c := s.limits().Config.Config
				c.Tenant = tenant
				scoped[tenant] = session.NewSettings(c, rule, s.degradedReason)
			}
		}
	}
	s.scoped.Store(&scoped)
	s.rules.Store(&rules)
	s.typed.Store(slices.ContainsFunc(rules, func(r Rule) bool { return r.Data != channelrule.AutoData }))
}

// dataForm reports whether Rule.Data declares the data of a channel as bytes or as text.
func (s *settings) dataForm(channel string) (bytes, text bool) {
	if !s.typed.Load() {
		return false, false
	}
	rule, _ := s.rule(channel)
	return rule.Data == channelrule.BytesData, rule.Data == channelrule.TextData
}

// sessionsFor returns the current settings for a tenant's sessions. A session does not store its
// tenant, so its connection passes it these settings before each event.
func (s *settings) sessionsFor(tenant string) *session.Settings {
	if scoped := (*s.scoped.Load())[tenant]; scoped != nil {
		return scoped
	}
	return s.limits().sessions
}

// tenantRule returns the first channel rule that applies to a tenant's channel.
func (s *settings) tenantRule(tenant, channel string) (*Rule, bool) {
	return channelrule.Find(*s.rules.Load(), tenant, channel)
}

// rule is like tenantRule, but ignores rules with a scope. It suffices for the data form,
// which is the same in all tenants.
func (s *settings) rule(channel string) (*Rule, bool) {
	return s.tenantRule("", channel)
}

// tailLimits returns the limits for one channel's hot buffer.
func (s *settings) tailLimits() recent.Limits {
	return recent.Limits{Messages: s.HotMessages, Bytes: s.HotBytes, Age: int32(s.HotAge.Milliseconds())}
}

// limitSettings holds the configuration with the limits that are in effect. It is immutable.
type limitSettings struct {
	Config
	sessions *session.Settings
}

func (s *settings) limits() *limitSettings { return s.current.Load() }

func (s *settings) storeLimits(c Config) {
	c.Variants = new(sync.Map)
	s.current.Store(&limitSettings{c, session.NewSettings(c.Config, s.rule, s.degradedReason)})
}

// SetLimits applies the paths, the resume window and the per-connection limits of next, which must be
// valid. An open connection keeps the limits that were advertised to its client.
func (s *System) SetLimits(next Config) {
	s.config.changing.Lock()
	defer s.config.changing.Unlock()
	c := s.config.limits().Config
	c.Version++
	c.Paths, c.ResumeWindow = next.Paths, next.ResumeWindow
	c.OutboxBytes, c.RecoveryBytes = next.OutboxBytes, next.RecoveryBytes
	c.MaxMessageBytes, c.MaxChannels, c.MaxRPCInFlight = next.MaxMessageBytes, next.MaxChannels, next.MaxRPCInFlight
	c.RateMessages, c.RateBurst, c.RateBytes = next.RateMessages, next.RateBurst, next.RateBytes
	s.config.storeLimits(c)
	s.config.setRules(*s.config.rules.Load()) // rebuilds the settings of the tenants with scoped rules
}
