package fabric

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/state"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/textfile"
)

// Default values for Config.
const (
	DefaultPrefix              = "hw"
	DefaultListen              = "127.0.0.1:4222"
	DefaultRPCTimeout          = 5 * time.Second
	DefaultInterestLinger      = 10 * time.Second
	DefaultDataConns           = 2
	DefaultPendingMessages     = 65536
	DefaultPendingRequests     = 4096
	DefaultPendingPublishes    = 8192
	DefaultPendingPublishBytes = 16 << 20
	DefaultMaxInterests        = 1 << 20
	DefaultRecoveryMessages    = 1000
	DefaultRecoveryBytes       = 1 << 20
	DefaultFetchRate           = 2000
	DefaultPendingFetches      = 16384
	DefaultCanaryInterval      = time.Second
	DefaultCanaryTimeout       = 3 * time.Second
	DefaultGoneDelay           = 200 * time.Millisecond
	DefaultMaxMemoryBytes      = 256 << 20
	DefaultMaxStoreBytes       = 10 << 30
	DefaultSyncInterval        = time.Second
)

// Config configures a Fabric. Use DefaultConfig as a starting point.
type Config struct {
	// NodeID identifies this node and is required. It must be unique in the cluster and
	// consist of 1 to 64 characters from [A-Za-z0-9_-].
	NodeID string
	// Prefix is the first token of every subject. The default is "hw". If several hawser
	// clusters share a NATS cluster, each must use a different prefix.
	Prefix string

	// URL is a comma-separated list of external NATS servers. If it is empty, the embedded
	// server is used. Open succeeds even if no server is reachable. In that case, Ready
	// returns an error while the fabric keeps retrying.
	URL string
	// CredentialsFile is the path of the .creds file for the external servers.
	CredentialsFile string
	// User and Password authenticate this node to the external servers. If the server is
	// embedded, its TCP clients and cluster peers must present these credentials.
	User, Password string
	// Token is an alternative to User and Password, for both external and embedded servers.
	Token string
	// TLS specifies the PEM files for connecting to the external servers.
	TLS bus.TLS
	// JetStreamDomain is the JetStream domain that contains the streams. Set it if the
	// servers in URL use a remote domain, as leaf nodes often do. By default, no domain is
	// used.
	JetStreamDomain string
	// Dialer creates the TCP connections to the external servers. If it is nil, a
	// net.Dialer is used. The simulator sets this field.
	Dialer nats.CustomDialer
	// SourcesFile, if set, keeps the record of the backends that publish directly on the external servers. See
	// package live/sources.
	SourcesFile string

	// Embedded configures the in-process NATS server, which is used if URL is empty.
	Embedded embedded.Config
	// Role is the role in which the node starts if the embedded servers are clustered.
	Role core.Role
	// Inherited, if set, is the state of the embedded server in the node's previous process.
	// See Fabric.Export.
	Inherited *pausev1.Server
	// Replay, if set, is the result of ExportReplay in the node's previous process. The caller must then
	// call EndPause and AdmitBackends.
	Replay *pausev1.Replay

	// RPCTimeout is how long Request waits for a response. The default is 5s. It must be
	// shorter than the clients' own timeout, or else the clients give up first.
	RPCTimeout time.Duration
	// InterestLinger is how long a channel's NATS subscription is kept after its last
	// subscriber leaves. This avoids subscription churn when pages reload. The default is
	// 10s, and 0 unsubscribes immediately.
	InterestLinger time.Duration
	// GoneDelay applies to messages sent to a user or a session. It is how long its
	// arbiter waits for a silent node before telling the sender that the recipient is
	// not connected ("gone"). The default is 200ms. A shorter delay makes a false "gone"
	// more likely when the recipient's node is busy.
	GoneDelay time.Duration
	// Home, if set, returns the node that the placement ring assigns to a session, or "". SendSession tries that
	// node first. It must not block.
	Home func(tenant, session string) string

	// DataConns is the number of NATS connections that receive messages. The default is 2.
	// More connections let the node use more cores. Each connection requires one queue and
	// two goroutines.
	DataConns int
	// PendingMessages is the capacity of the receive queue of each data connection. The
	// default is 65536. A larger queue absorbs longer bursts and pauses, at the cost of
	// latency. When the queue is full, messages are dropped and counted.
	PendingMessages int
	// PendingRequests is the maximum number of requests in flight. The default is 4096.
	PendingRequests int
	// PendingPublishes and PendingPublishBytes limit the queue of messages waiting to be
	// sent to NATS. The defaults are 8192 messages and 16 MiB.
	PendingPublishes, PendingPublishBytes int
	// MaxInterests is the maximum number of channels that this node subscribes to,
	// including the unused subscriptions retained for InterestLinger. The default is
	// 1048576. BenchmarkInterest measures the memory used per subscription.
	MaxInterests int

	// Classes determines which channels have history. If it is empty, history is disabled
	// for all channels. See history.Class and rules.Book.Set.
	Classes history.Classes
	// Version is the version of the stored settings that Classes comes from, or 0 if there are none.
	Version uint64
	// Subscribers must be set if rules.Book.Set may be called.
	Subscribers rules.Subscribers
	// IsCatchingUp, if set, reports whether the cluster may have newer rules than this node. It must not block.
	IsCatchingUp func() bool
	// Reconcile reports whether this node should create and update the streams. If
	// Reconcile is nil, the node always does so. Normally only one node per cluster has
	// this role, but two nodes with the same configuration do not conflict. Reconcile is
	// called periodically from several goroutines.
	Reconcile func() bool
	// Forward reports whether this node should be the forwarding node of package entry. If Forward is nil,
	// it always is. Only one node per cluster should do so, because a publisher's messages could otherwise
	// be reordered. Forward is called periodically from a single goroutine.
	Forward func() bool
	// Divert, if set, is offered each publication of a backend on a channel whose class is
	// diverted. If it returns true, it has taken the publication and calls done once, with the
	// acknowledgment of the home's stream or with a *status.Error. It must not block.
	Divert func(tenant, channel string, p entry.RawPublication, done func(ack []byte, err error)) bool
	// Export, if set, receives the publications on shared channels without history.
	Export *live.Export
	// HistoryReadiness makes Ready fail while a history stream is unusable. It is off by
	// default, because channels without history still work in that situation, and
	// operations on channels with history already fail with code 503.
	HistoryReadiness bool
	// RecoveryMessages and RecoveryBytes limit how much is read from a stream for one Fetch
	// call or one gap repair. The defaults are 1000 messages and 1 MiB. A client that has
	// missed more than that does not receive the missed messages, because reloading its
	// state from the backend is cheaper.
	RecoveryMessages, RecoveryBytes int
	// RecoveryLimits, if it is not nil, replaces these two limits with values that can change. It must not block.
	RecoveryLimits func() (messages, bytes int)
	// FetchRate is the maximum number of stream reads that this node starts per second. The
	// default is 2000. It protects NATS when many clients reconnect at once. Excess reads
	// are queued in order.
	FetchRate int
	// PendingFetches is the maximum number of pending Fetch and History calls. The default
	// is 16384. Further calls fail with code 503.
	PendingFetches int

	// Tenants, if set, holds the registered tenants, each of which has its own streams.
	Tenants *tenants.Registry
	// OnStateLimit, if set, is called when an update is refused because of its tenant's limit.
	// It must not block.
	OnStateLimit func(tenant string)
	// OnDiskLimit is like OnStateLimit, but for a write whose stream uses too much disk space.
	OnDiskLimit func(tenant string)

	// StateLimits bounds the memory for state channels.
	StateLimits state.Limits
	// OnStateChange, if set, receives the changes of watched state channels. See
	// state.Config.OnChange.
	OnStateChange func(tenant string, change *clientv1.State)

	// CanaryInterval is the interval between canaries, the test messages that a node sends
	// to itself. The default is 1s.
	CanaryInterval time.Duration
	// CanaryTimeout is how long a data connection may go without receiving a test message
	// (canary) before Ready fails. It must be greater than CanaryInterval. With the default
	// of 3s, Ready reports a fault in well under 5s. The node leaves an external server that
	// has been silent for about half of this time.
	CanaryTimeout time.Duration
	// Members, if set, returns the other nodes in the placement ring, as described by
	// peers.Surroundings. If it is nil, the node does not wait for other nodes when it starts.
	Members func() map[string]bool
	// Voters, if set, returns the IDs of the Raft voters, or nil if the node does not know them. It must not block.
	Voters func() []string
	// Claims, if set, returns the token claims to send to backends for the given session
	// ID. The result is a JSON object, or nil if there are no claims to send. Claims must
	// not block.
	Claims func(session string) []byte
	// OnCanary, if set, is called with the round-trip time whenever a lane receives a test
	// message (canary). It runs on the dispatch goroutines and must not block.
	OnCanary func(rtt time.Duration)
	// Lateness, if set, extends the timeouts after which the node gives up on another node. It also receives the
	// round-trip times of the canaries that do not leave the process.
	Lateness *lateness.Meter

	// Hooks is for tests.
	Hooks Hooks

	isManual     bool             // see NewManual
	interestWait time.Duration    // overrides the subscribe timeout in tests
	now          func() time.Time // simulated clock set by NewManual; nil means time.Now

	// Logger receives the log output of the fabric and the embedded server. If it is nil,
	// the output is discarded.
	Logger *slog.Logger
	// Conditions, if set, is used instead of Logger. It lets several components share one
	// rate-limited log.
	Conditions *conditions.Log
}

// DefaultConfig returns the configuration of a node with an embedded server. The caller
// must set NodeID and Embedded.StoreDir.
func DefaultConfig() Config {
	return Config{
		Prefix:              DefaultPrefix,
		RPCTimeout:          DefaultRPCTimeout,
		InterestLinger:      DefaultInterestLinger,
		GoneDelay:           DefaultGoneDelay,
		DataConns:           DefaultDataConns,
		PendingMessages:     DefaultPendingMessages,
		PendingRequests:     DefaultPendingRequests,
		PendingPublishes:    DefaultPendingPublishes,
		PendingPublishBytes: DefaultPendingPublishBytes,
		MaxInterests:        DefaultMaxInterests,
		RecoveryMessages:    DefaultRecoveryMessages,
		RecoveryBytes:       DefaultRecoveryBytes,
		FetchRate:           DefaultFetchRate,
		PendingFetches:      DefaultPendingFetches,
		StateLimits:         state.DefaultLimits(),
		CanaryInterval:      DefaultCanaryInterval,
		CanaryTimeout:       DefaultCanaryTimeout,
		Embedded: embedded.Config{
			Listen:         DefaultListen,
			JetStream:      true,
			MaxMemoryBytes: DefaultMaxMemoryBytes,
			MaxStoreBytes:  DefaultMaxStoreBytes,
			SyncInterval:   DefaultSyncInterval,
		},
	}
}

// serverOptions returns the options for the embedded server.
func (c Config) serverOptions() embedded.Options {
	return embedded.Options{
		Config:        c.Embedded,
		NodeID:        c.NodeID,
		Prefix:        c.Prefix,
		User:          c.User,
		Password:      c.Password,
		Token:         c.Token,
		PeerTimeout:   c.CanaryTimeout,
		HoldsBackends: true,
	}
}

// isClustered reports whether the servers are embedded, and other servers can join them.
func (c Config) isClustered() bool { return c.URL == "" && c.Embedded.Cluster.Name != "" }

// busAccess returns the settings for connecting to NATS.
func (f *Fabric) busAccess() bus.Access {
	access := f.cfg.access()
	access.Failover, access.Server, access.IsLate = f.failover, f.role.Links(), f.role.IsLate
	return access
}

// access returns the part of busAccess that does not need a running node.
func (c *Config) access() bus.Access {
	return bus.Access{
		NodeID:          c.NodeID,
		URL:             c.URL,
		CredentialsFile: c.CredentialsFile,
		User:            c.User,
		Password:        c.Password,
		Token:           c.Token,
		TLS:             c.TLS,
		Dialer:          c.Dialer,
	}
}

// leaderFunc returns a function that reports whether this node creates and updates streams.
func (c Config) leaderFunc() func() bool {
	if c.Reconcile == nil {
		return func() bool { return true }
	}
	return c.Reconcile
}

// historyConfig returns the configuration for package history.
func (f *Fabric) historyConfig() history.Config {
	c := f.cfg
	h := history.Config{
		Prefix:           c.Prefix,
		JetStreamDomain:  c.JetStreamDomain,
		Classes:          c.Classes,
		RecoveryMessages: c.RecoveryMessages,
		RecoveryBytes:    c.RecoveryBytes,
		RecoveryLimits:   c.RecoveryLimits,
		FetchRate:        c.FetchRate,
		PendingFetches:   c.PendingFetches,
		IsLeader:         f.maintainsStreams,
		Now:              c.nowFunc(),
		Tenants:          c.Tenants,
		IsEmbedded:       !f.IsExternal(),
		Removable:        c.Hooks.Removable,
	}
	mayHaveJetStream := c.Embedded.JetStream || c.URL != ""
	if c.Subscribers != nil && mayHaveJetStream {
		h.IsVersioned = func() bool { return f.rules.Target().Version > 0 }
	}
	return h
}

// nowFunc returns the clock function, which is simulated if the fabric was created by
// NewManual.
func (c Config) nowFunc() func() time.Time {
	if c.now == nil {
		return time.Now
	}
	return c.now
}

// Validate returns an error for the first invalid field. The error includes the accepted
// range and, unless it is a secret, the field's value.
func (c Config) Validate() error {
	if err := checkToken("NodeID", c.NodeID); err != nil {
		return err
	}
	if err := checkToken("Prefix", c.Prefix); err != nil {
		return err
	}
	if err := c.validateNumbers(); err != nil {
		return err
	}
	if err := c.Classes.Validate(); err != nil {
		return err
	}
	if c.URL == "" {
		return c.validateEmbedded()
	}
	return c.validateExternal()
}

// validateNumbers checks that the durations and limits are in range.
func (c Config) validateNumbers() error {
	for _, d := range []struct {
		field             string
		value, least, max time.Duration
	}{
		{"RPCTimeout", c.RPCTimeout, time.Millisecond, 10 * time.Minute},
		{"InterestLinger", c.InterestLinger, 0, time.Hour},
		{"GoneDelay", c.GoneDelay, time.Millisecond, time.Minute},
		{"CanaryInterval", c.CanaryInterval, time.Millisecond, time.Minute},
		{"CanaryTimeout", c.CanaryTimeout, c.CanaryInterval + 1, 10 * time.Minute},
	} {
		if d.value < d.least || d.value > d.max {
			return fmt.Errorf("fabric: %s %v: must be between %v and %v", d.field, d.value, d.least, d.max)
		}
	}
	for _, n := range []struct {
		field      string
		value, max int
	}{
		{"DataConns", c.DataConns, 64},
		{"PendingMessages", c.PendingMessages, 1 << 24},
		{"PendingRequests", c.PendingRequests, 1 << 20},
		{"PendingPublishes", c.PendingPublishes, 1 << 24},
		{"PendingPublishBytes", c.PendingPublishBytes, 1 << 30},
		{"MaxInterests", c.MaxInterests, 1 << 28},
		{"RecoveryMessages", c.RecoveryMessages, 1_000_000},
		{"RecoveryBytes", c.RecoveryBytes, 1 << 30},
		{"FetchRate", c.FetchRate, 1 << 20},
		{"PendingFetches", c.PendingFetches, 1 << 24},
		{"StateLimits.MemoryBytes", c.StateLimits.MemoryBytes, math.MaxInt},
		{"StateLimits.WaitingBytes", c.StateLimits.WaitingBytes, math.MaxInt},
	} {
		if n.value < 1 || n.value > n.max {
			return fmt.Errorf("fabric: %s %d: must be between 1 and %d", n.field, n.value, n.max)
		}
	}
	return nil
}

func (c Config) validateExternal() error {
	if err := checkURLs(c.URL); err != nil {
		return err
	}
	ways := 0
	for _, set := range []bool{c.CredentialsFile != "", c.User != "", c.Token != ""} {
		if set {
			ways++
		}
	}
	switch {
	case ways > 1:
		return errors.New("fabric: only one of CredentialsFile, User and Token can be set")
	case c.JetStreamDomain != "" && !names.IsToken(c.JetStreamDomain):
		return fmt.Errorf("fabric: JetStreamDomain %q: must contain only letters, digits, _ and -",
			names.Clip(c.JetStreamDomain))
	case c.Password != "" && c.User == "":
		return errors.New("fabric: User is required when Password is set")
	case (c.TLS.CertFile == "") != (c.TLS.KeyFile == ""):
		return fmt.Errorf("fabric: TLS.CertFile %q and TLS.KeyFile %q must be set together",
			textfile.Name(c.TLS.CertFile), textfile.Name(c.TLS.KeyFile))
	}
	return nil
}

// checkURLs validates each server URL in the list. It does not rely on nats.go for this,
// because the errors from nats.go include the URL and could reveal a password.
func checkURLs(list string) error {
	for i, server := range strings.Split(list, ",") {
		server = strings.TrimSpace(server)
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}
		if u, err := url.Parse(server); err != nil || u.Host == "" {
			return fmt.Errorf("fabric: server %d in URL must have the form nats://host:port (the value is omitted "+
				"because it may contain a password)", i+1)
		}
	}
	return nil
}

func (c Config) validateEmbedded() error {
	e := c.Embedded
	switch {
	case c.CredentialsFile != "" || c.TLS != bus.TLS{}:
		return errors.New("fabric: CredentialsFile and TLS can be used only with an external NATS server; set URL")
	case c.JetStreamDomain != "":
		return fmt.Errorf("fabric: JetStreamDomain %q can be used only with an external NATS server; set URL",
			names.Clip(c.JetStreamDomain))
	case (c.User == "") != (c.Password == ""):
		return errors.New("fabric: User and Password must be set together for the embedded server")
	case c.User != "" && c.Token != "":
		return errors.New("fabric: User and Token are mutually exclusive")
	case !e.JetStream && slices.ContainsFunc(c.Classes, history.Class.HasStream):
		return errors.New("fabric: channel history or state requires JetStream; " +
			"enable Embedded.JetStream or use an external NATS server")
	case e.JetStream && e.StoreDir == "":
		return errors.New("fabric: Embedded.StoreDir is required when Embedded.JetStream is enabled")
	case e.SyncInterval < 0:
		return fmt.Errorf("fabric: Embedded.SyncInterval %v: must not be negative", e.SyncInterval)
	case e.MaxMemoryBytes < 0 || e.MaxStoreBytes < 0:
		return fmt.Errorf("fabric: Embedded.MaxMemoryBytes %d, MaxStoreBytes %d: must not be negative",
			e.MaxMemoryBytes, e.MaxStoreBytes)
	}
	if err := c.checkListen("Embedded.Listen", e.Listen); err != nil {
		return err
	}
	return c.validateCluster()
}

func (c Config) validateCluster() error {
	cluster := c.Embedded.Cluster
	if cluster.Name == "" {
		if cluster.Listen != "" || len(cluster.Routes) > 0 {
			return errors.New("fabric: Embedded.Cluster.Name is required when Listen or Routes is set")
		}
		return nil
	}
	if err := checkToken("Embedded.Cluster.Name", cluster.Name); err != nil {
		return err
	}
	if _, _, err := embedded.SplitListen(cluster.Listen); err == nil && c.Embedded.TLS.RequireRoutes {
		return nil // routes need a certificate instead of credentials
	}
	return c.checkListen("Embedded.Cluster.Listen", cluster.Listen)
}

// checkListen returns an error if address is malformed. It also rejects an address that is
// reachable from the network when no credentials are configured.
func (c Config) checkListen(field, address string) error {
	host, _, err := embedded.SplitListen(address)
	if err != nil {
		return fmt.Errorf("fabric: %s %q: must have the form host:port: %w", field, address, err)
	}
	loopback := host == "localhost" || net.ParseIP(host).IsLoopback()
	if !loopback && c.User == "" && c.Token == "" {
		return fmt.Errorf("fabric: %s %q: any program that can reach this address would have access to every tenant; "+
			"use a loopback address or configure credentials (either User and Password, or Token)", field, address)
	}
	return nil
}

func checkToken(field, s string) error {
	const most = 64 // keeps subjects shorter than 256 bytes
	if len(s) > most || !names.IsToken(s) {
		return fmt.Errorf("fabric: %s %q: must be 1 to %d letters, digits, _ or -", field, names.Clip(s), most)
	}
	return nil
}
