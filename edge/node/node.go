package node

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/acme"
	"hawser/cluster/admin"
	"hawser/cluster/anomaly"
	"hawser/cluster/authority"
	"hawser/cluster/backup"
	"hawser/cluster/detector"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/forecast"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/cluster/rollout"
	"hawser/cluster/tenants"
	"hawser/cluster/tenants/feed"
	"hawser/cluster/tickets"
	"hawser/cluster/zones"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/filter"
	"hawser/edge/backend/hooks"
	"hawser/edge/backend/route"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/observe/otlp"
	"hawser/edge/observe/rtt"
	"hawser/edge/protocols"
	"hawser/edge/protocols/pusher"
	"hawser/edge/protocols/pusher/pushercount"
	"hawser/edge/sessions/access"
	"hawser/edge/sessions/credentials"
	"hawser/edge/sessions/evacuate"
	"hawser/edge/sessions/place"
	"hawser/edge/sessions/registry"
	"hawser/edge/transport"
	"hawser/edge/transport/ebpf"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// These compile-time interface checks are here because the packages that define the types
// do not import the interfaces.
var (
	_ ports.Broker    = (*fabric.Fabric)(nil)
	_ fabric.Receiver = (*receiver)(nil)
	_ admin.Servers   = (*membership.NATSGroup)(nil)
)

// Addrs holds the addresses that a node listens on. A configured port of 0 is replaced by
// the actual port.
type Addrs struct {
	Edge  string // host:port for clients
	Admin string // host:port for health checks, metrics and the admin API
	Peer  string // host:port for other nodes
	NATS  string // NATS URL for backends
	App   string // host:port of the backend API; empty if applications.listen is not set
}

// Node is one hawser node. Create it with New and call Run once.
type Node struct {
	// Immutable after New.
	log        *slog.Logger
	conditions *conditions.Log // logs the start and end of ongoing problems
	version    string
	host       Host
	web        *http.Client    // client for the admin endpoints of other nodes
	streams    history.Classes // history settings that the JetStream streams were created with
	tenants    *tenants.Registry

	// Optionally set before Run.
	supervised  bool
	podRevision string                     // empty unless RunsInPod was called
	rollout     *rollout.Gate              // created by Run if podRevision is set
	sources     *config.Sources            // nil unless ShareConfig was called
	localNodes  map[string]place.Listeners // listeners of all nodes that run in this process; nil if this is the only one

	lifecycle
	pause    pause
	upgrades upgrades

	// Set by Run before the "started" channel is closed.
	addrs  Addrs
	fabric *fabric.Fabric
	system *actors.System
	edge   *transport.Server
	admin  *admin.Server // nil if the admin API is not served (see allowsManagement)
	brokers
	clusterParts
	sessionParts
	backendParts
	usageParts
	regionParts
	sharingParts
	homeParts
	monitors

	// configuredMaxConns is the value of edge.max_connections before it is lowered to fit
	// the open file limit.
	configuredMaxConns atomic.Int64

	settings atomic.Pointer[clusterv1.Settings] // see reportSettings

	mu     sync.Mutex
	config config.Config // guarded by mu; updated by Reload
}

// lifecycle holds the state that coordinates startup and shutdown. Of its channels, only
// "started" is ever closed.
type lifecycle struct {
	started  chan struct{}           // closed when the node starts serving
	killed   context.Context         // canceled by Kill
	kill     context.CancelCauseFunc // cancels the context in the "killed" field
	failed   chan error              // receives fatal errors; has one buffer slot for each of the five servers and one for onReplaced
	restarts chan struct{}           // restart requests from operators; capacity 1
	fencedAt chan uint64             // receives this node's incarnation number when another node seals its journal segment; capacity 1
	draining atomic.Bool             // set when shutdown begins
	loops    sync.WaitGroup          // goroutines that Run waits for
}

// clusterParts holds the components that coordinate with other nodes.
type clusterParts struct {
	member     *membership.Member
	links      links
	leader     membership.Leader
	control    *detector.Monitor
	natsGroup  *membership.NATSGroup
	spreader   *zones.Spreader
	tickets    *tickets.Keeper   // nil unless TLS session tickets are shared between nodes
	acme       *acme.Keeper      // nil unless acme.domains is set
	keeper     *authority.Keeper // nil unless cluster.tls_dir is set
	balancing  balancing
	tenantFeed *feed.Feed
}

// sessionParts holds the components that place, move and track sessions.
type sessionParts struct {
	placer         *place.Placer
	loads          *place.Loads
	mover          *place.Mover
	guide          *place.Guide
	fence          *place.Fence
	evacuator      *evacuate.Evacuator
	registry       *registry.Registry
	access         *access.Lists
	presence       *presence.Service
	sessionJournal *sessionJournal // nil if the journal is disabled
}

// backendParts holds the components that connect the node to backends and identity providers.
type backendParts struct {
	verifier       *auth.Verifier
	credentials    *credentials.Store
	endpoints      []protocols.Endpoint // the client protocols of other products
	app            *appapi.Server
	appFailures    appFailures // set by New
	filters        *filter.Runner
	filterFailures *host.Failures
	hooks          *hooks.Client    // nil if hooks.url is not set
	routes         *route.Table     // nil on a simulated machine
	webhooks       *webhook.Service // nil without a journal and on a simulated machine
	backups        *backup.Service
	streamHold     backup.Hold                        // active while a restore replaces the streams
	marks          *journal.Marks                     // stores webhook delivery progress; nil if the webhooks field is nil
	watchers       atomic.Pointer[[]webhook.Receiver] // the webhooks that watch channels; may be nil
	pusherApps     pusher.Apps
	pusherCounts   *pushercount.Counter
}

// monitors holds the components that observe the node and report to operators.
type monitors struct {
	telemetry        *otlp.Telemetry // nil if no collector is configured
	probe            *ebpf.Probe     // nil without eBPF
	roundTrips       *rtt.Meter
	history          *host.History
	certificates     *host.Certificates
	clock            *host.Clock
	disks            host.Disks
	goroutines       *host.GoroutineBudget              // nil on a simulated machine
	largestLossGroup atomic.Int64                       // size of the largest group of connections that were lost with the same cause; see host.Losses
	disconnects      atomic.Pointer[map[cause.Code]int] // see countDisconnects
	anomalies        *anomaly.Watcher                   // nil unless anomaly.enabled is set
	forecasts        *forecast.Keeper                   // nil unless forecast.enabled is set
	watchdog         watchdog
	events           eventRelay
	overview         overview
	diagnosis        diagnosis
}

// New validates cfg and returns a node. Nothing is opened until Run is called.
func New(cfg config.Config, log *slog.Logger) (*Node, error) { return NewOn(Host{}, cfg, log) }

// NewOn is like New, but the node uses the network of the given host.
func NewOn(host Host, cfg config.Config, log *slog.Logger) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n := &Node{
		log:        log,
		conditions: conditions.NewLog(log),
		version:    Version(),
		host:       host,
		tenants:    new(tenants.Registry),
		web:        &http.Client{Transport: host.transport(cfg.Cluster)},
		supervised: cfg.Node.Supervised,
		lifecycle: lifecycle{
			started:  make(chan struct{}),
			failed:   make(chan error, 6),
			restarts: make(chan struct{}, 1),
			fencedAt: make(chan uint64, 1),
		},
		upgrades: upgrades{requests: make(chan upgradeRequest, 1), outcomes: make(map[string]uint64), resumeSecret: rand.Text() + rand.Text()},
		config:   host.applyFileLimit(cfg.Resolve(), log),
	}
	n.appFailures = newAppFailures(n.conditions, n.config.Node.ID)
	n.configuredMaxConns.Store(int64(cfg.Edge.MaxConnections))
	n.streams, n.sharing, n.startupRules = n.config.Streams(), n.config.Sharing(), n.config.Channels
	n.reportSettings(n.config, nil)
	n.createUsage()
	// The node owns this context so that Kill can cancel it from outside Run.
	n.killed, n.kill = context.WithCancelCause(context.Background())
	return n, nil
}

// Started returns a channel that is closed when the node starts serving clients.
func (n *Node) Started() <-chan struct{} { return n.started }

// Addrs returns the node's addresses. Do not call it until the channel returned by Started
// is closed.
func (n *Node) Addrs() Addrs { return n.addrs }

// Kill aborts a drain. Run then closes the remaining connections immediately.
func (n *Node) Kill() { n.kill(errors.New("immediate shutdown requested")) }

func (n *Node) currentConfig() config.Config {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.config
}

// Reload applies the settings in the given configuration that can change at run time. If a
// changed setting requires a restart, Reload keeps its current value and logs its key.
func (n *Node) Reload(next config.Config) error {
	if err := next.Validate(); err != nil {
		return err
	}
	<-n.started
	filters, err := n.prepareFilters(next, true) // compiling takes seconds, so n.mu must not be held
	if err != nil {
		return err
	}
	defer filters.Discard()
	n.mu.Lock()
	defer n.mu.Unlock()
	asked := next.Edge.MaxConnections
	next = n.host.applyFileLimit(next.Resolve(), n.log)
	live, restart := n.config.Changed(next)
	c := n.config.WithLive(next)
	// A new home also changes the streams and the shared channels. Those are compared with the old
	// homes in place, so that only the keys that the operator changed are reported.
	unmoved, homeKeys := c.WithHomesOf(n.startupRules)
	restart = append(restart, homeKeys...)
	if !reflect.DeepEqual(n.streams, unmoved.Streams()) {
		restart = append(restart, "channels[].class") // this key is also reported for changes to a history rule's pattern or limits, which are fixed once the JetStream streams exist
		if len(n.config.Pusher.Apps) == 0 && len(c.Pusher.Apps) > 0 {
			n.log.Warn("the cache channels of the new Pusher app store no events until the node is restarted")
		}
	}
	if n.regions != nil && !slices.Equal(n.sharing, unmoved.Sharing()) {
		restart = append(restart, "channels[].shared")
	}
	verifier, err := c.Verifier()
	if err != nil {
		return err
	}
	apps, err := c.PusherApps() // read first, because an app must not outlive the rules that it implies
	if err != nil {
		return err
	}
	if err := n.system.SetRules(c.EffectiveRules()); err != nil {
		return err
	}
	filters.Commit()
	n.pusherApps.Set(apps)
	if err := errors.Join(n.reloadAuthAndRoutes(c, verifier), n.edge.SetLimits(limitsOf(c)), n.reloadACME(c), n.reloadAdmin(c), n.reloadApp(c), n.reloadWebhooks(c)); err != nil {
		return err
	}
	n.config = c
	n.reportSettings(c, restart)
	n.configuredMaxConns.Store(int64(asked))
	n.usage.SetAcceptRate(c.Edge.AcceptRate, c.Edge.AcceptBurst)
	n.log.Info("configuration reloaded", "changed", live, "needs_restart", restart)
	return nil
}

// WebSocket returns the URL that a tenant's clients connect to.
func (a Addrs) WebSocket(tenant string) string { return "ws://" + a.Edge + "/ws/" + tenant }
