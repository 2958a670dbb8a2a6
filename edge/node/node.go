package node

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/admin"
	"hawser/cluster/detector"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/cluster/presence"
	"hawser/cluster/tickets"
	"hawser/cluster/zones"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/hooks"
	"hawser/edge/backend/route"
	"hawser/edge/backend/webhook"
	"hawser/edge/demo"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/observe/otlp"
	"hawser/edge/observe/rtt"
	"hawser/edge/sessions/evacuate"
	"hawser/edge/sessions/place"
	"hawser/edge/sessions/registry"
	"hawser/edge/transport"
	"hawser/edge/transport/ebpf"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/trace"
)

// The interfaces between the rooms, where both sides are in sight.
var (
	_ ports.Broker    = (*fabric.Fabric)(nil)
	_ fabric.Receiver = (*receiver)(nil)
	_ admin.Servers   = (*membership.NATSGroup)(nil)
)

var errDraining = errors.New("node: draining")

// errRecovering is for the moment in which a node delivers again and its
// clients have not been told so: see home.Condition.
var errRecovering = errors.New("node: delivery has recovered; the node stays degraded briefly in case the fault returns")

// Addrs are the addresses a node really listens on, ports of 0 resolved.
type Addrs struct {
	Edge  string // host:port for clients
	Admin string // host:port for health, metrics and management
	Peer  string // host:port for other nodes
	NATS  string // URL for applications
	App   string // host:port of the API for applications; empty without applications.listen
}

// Node is one process of hawser, wired. Create it with New, run it with Run,
// once.
type Node struct {
	// Immutable after New.
	log     *slog.Logger
	lasting *conditions.Log // of log: what is wrong for a while
	version string
	started chan struct{}           // closed by Run when the node serves
	killed  context.Context         // ends with Kill
	kill    context.CancelCauseFunc // of killed
	web     *http.Client            // to the admin endpoints of other nodes
	host    Host
	failed  chan error      // of capacity 6: the five servers, and replaced; never closed
	streams history.Classes // Config.streams when they were made

	supervised bool                       // set before Run
	beside     map[string]place.Listeners // set before Run; of the nodes in this process, nil: it is alone
	restarts   chan struct{}              // of capacity 1, never closed: an operator wants the node started again
	fencedAt   chan uint64                // incarnation whose accounts others have closed; of capacity 1, never closed

	// Set by Run before started is closed.
	addrs        Addrs
	fabric       *fabric.Fabric
	system       *actors.System
	edge         *transport.Server
	verifier     *auth.Verifier
	hooks        *hooks.Client   // nil: no application is asked
	telemetry    *otlp.Telemetry // nil: there is no collector
	routes       *route.Table    // nil: on a simulated machine
	member       *membership.Member
	pulse        *rtt.Meter
	alike        atomic.Int64 // clients lost in the same way; see watch.Losses
	leader       membership.Leader
	control      *detector.Control
	admin        *admin.Server  // nil where the cluster cannot be managed over this listener
	app          *appapi.Server // nil without applications.listen
	placer       *place.Placer
	fence        *registry.Fence
	presence     *presence.Service
	registry     *registry.Registry
	mover        *place.Mover
	guide        *place.Guide
	loads        *place.Loads
	evacuator    *evacuate.Evacuator
	accounts     *accounts                // nil: no journal is kept
	probe        *ebpf.Probe              // nil: the kernel does not say what breaks connections
	marks        *journal.Marks           // nil: as accounts
	webhooks     *webhook.Service         // nil: as accounts
	tickets      *tickets.Keeper          // nil: TLS sessions are resumed where they began
	heldPatterns atomic.Pointer[[]string] // of channels that webhooks hear of; nil: none
	natsGroup    *membership.NATSGroup
	spreader     *zones.Spreader
	history      *host.History
	certificates *host.Certificates
	clock        *host.Clock
	disks        host.Disks
	appFailures  appFailures
	goroutines   *host.Budget // nil: on a simulated machine
	alive        alive
	shown        formatEvent
	overview     overview
	diagnosis    diagnosis
	balancing    balancing
	draining     atomic.Bool
	asked        atomic.Int64 // edge.max_connections as configured; config has what there is room for
	loops        sync.WaitGroup

	mu     sync.Mutex
	config config.Config // guarded by mu; its live keys change with Reload
}

// New checks cfg. Nothing is opened yet.
func New(cfg config.Config, log *slog.Logger) (*Node, error) { return NewOn(Host{}, cfg, log) }

// NewOn is New on another machine than this one.
func NewOn(host Host, cfg config.Config, log *slog.Logger) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n := &Node{config: host.withinFiles(cfg.Resolve(), log), log: log, lasting: conditions.NewLog(log), version: Version(), started: make(chan struct{}), failed: make(chan error, 6),
		restarts: make(chan struct{}, 1), supervised: cfg.Node.Supervised, fencedAt: make(chan uint64, 1),
		web: &http.Client{Transport: host.transport(cfg.Cluster)}, host: host}
	n.appFailures = newAppFailures(n.lasting, n.config.Node.ID)
	n.asked.Store(int64(cfg.Edge.MaxConnections))
	n.streams = n.config.Streams()
	// A Node is a lifetime: Kill ends it from outside of Run.
	n.killed, n.kill = context.WithCancelCause(context.Background())
	return n, nil
}

// Started is closed when the node serves clients.
func (n *Node) Started() <-chan struct{} { return n.started }

// Addrs may be called once Started is closed.
func (n *Node) Addrs() Addrs { return n.addrs }

// Kill cuts a drain short: Run closes what is left at once.
func (n *Node) Kill() { n.kill(errors.New("told to stop at once")) }

// Ready reports why balancers should look elsewhere, or nil: the node does not
// deliver, or drains. It is what /readyz says.
func (n *Node) Ready() error {
	if err := n.drains(); err != nil {
		return err
	}
	return n.delivers()
}

// drains reports why the node takes no clients, or nil: its process ends, or an
// operator has taken it out of the ring.
func (n *Node) drains() error {
	select {
	case <-n.started:
	default:
		return nil
	}
	if n.draining.Load() {
		return errDraining
	}
	own := n.member.View().Node(n.member.Self)
	if own.GetIncarnation() != n.member.Incarnation() {
		return nil
	}
	switch own.GetState() {
	case clusterv1.NodeState_NODE_STATE_DRAINING:
		return fmt.Errorf("%w, as an operator said: %s", errDraining, cmp.Or(own.GetReason(), "without a reason"))
	case clusterv1.NodeState_NODE_STATE_LEFT:
		return fmt.Errorf("%w: it has left the ring, and is to be stopped or started again", errDraining)
	}
	return nil
}

// delivers reports why the node does not deliver, or nil.
func (n *Node) delivers() error {
	select {
	case <-n.started:
	default:
		return errors.New("node: starting")
	}
	if err := n.member.Ready(); err != nil {
		return err
	}
	if err := n.disks.Ready(); err != nil {
		return err
	}
	if err := n.works(); err != nil {
		return err
	}
	if j := n.journal(); j != nil {
		if err := j.Ready(); err != nil {
			return err
		}
	}
	if err := n.member.Apart(); err != nil {
		return err
	}
	if reason := n.system.Degraded(); reason != "" && reason != actors.DegradedHistory {
		return errRecovering
	}
	return nil
}

func (n *Node) current() config.Config {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.config
}

// Run serves until ctx ends, then drains and returns nil. It returns an error
// when it could not start, or when something it needs broke. What was opened
// is closed again in the reverse order, by the defers.
func (n *Node) Run(ctx context.Context) (err error) {
	cfg := n.current()
	defer func() {
		if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
			err = nil // told to stop while it started: it had no clients yet
		}
	}()
	defer n.kill(nil)
	n.lasting.Hold(startHold)
	defer n.lasting.Close()
	defer n.web.CloseIdleConnections()

	l, err := n.host.listenAll(cfg)
	if err != nil {
		return err
	}
	defer l.close()
	return n.openParts(ctx, cfg, l)
}

// openParts opens what the node is made of, each part with those that it needs,
// and serves.
func (n *Node) openParts(ctx context.Context, cfg config.Config, l listeners) (err error) {
	registry := prometheus.NewRegistry()
	m := metrics.New(registry)
	n.certificates = host.NewCertificates(cfg, n.lasting)
	registry.MustRegister(n.certificates)
	n.openTelemetry(cfg, registry, m)
	n.clock = host.NewClock(cfg.Node.ID, n.lasting)
	if err := n.openAuth(ctx, cfg, m); err != nil {
		return err
	}
	defer n.verifier.Close()
	addrs := Addrs{Edge: l.edge.Addr().String(), Admin: l.admin.Addr().String()}
	place := membershipConfig(cfg, addrs, n.version)
	standing, err := membership.AskStanding(ctx, place, n.web)
	if err != nil {
		return err
	}
	n.prepareBalancing(cfg, l, standing.Last.Node(cfg.Node.ID), registry)
	inbox := &receiver{telemetry: n.telemetry}
	f := fabricConfig(cfg, n.log, m)
	f.Embedded.Held, f.Embedded.Cluster.Routes = standing.Outside, routes(cfg, standing.Last)
	f.Conditions = n.lasting
	if n.host.Dial != nil {
		f.Dialer = dialer(n.host.Dial)
	}
	f.Reconcile = func() bool { return cfg.Cluster.BootstrapExpect == 1 || n.leader.IsHere() }
	f.Forward = n.forwards
	f.Claims = inbox.claims
	if n.fabric, err = fabric.Open(ctx, f, inbox); err != nil {
		return fmt.Errorf("nats: %w", err)
	}
	n.history = n.newHistoryWatch()
	if n.member, err = membership.Open(ctx, place, standing, n.memberDeps()); err != nil {
		n.closing("fabric", n.fabric.Close)
		return err
	}
	defer n.closing("cluster", n.member.Close)
	if err := n.openPresence(cfg, inbox); err != nil {
		n.closing("fabric", n.fabric.Close)
		return err
	}
	if err := n.openSystem(cfg, m); err != nil {
		n.closing("presence", n.presence.Close)
		n.closing("fabric", n.fabric.Close)
		return err
	}
	defer n.closing("actors", n.system.Close)
	defer n.closeHooks()
	defer n.closeRoutes()
	defer n.closing("fabric", n.fabric.Close)     // first: it must not deliver to stopped shards
	defer n.closing("presence", n.presence.Close) // before it: it says goodbye over NATS
	inbox.system.Store(n.system)
	if err := n.openJournal(cfg); err != nil {
		return err
	}
	defer n.closeJournal() // before the fabric, and after all sockets
	n.openProbe(cfg, l.edge, m)
	defer n.closeProbe() // it has something for the journal
	if err := n.openWebhooks(cfg); err != nil {
		return err
	}
	defer n.closeWebhooks()
	if err := n.openEdge(cfg, m); err != nil {
		return err
	}
	n.openDiagnosis(&l, registry, m)
	stopListening, err := n.listenToNodes()
	if err != nil {
		return err
	}
	defer stopListening()
	if err := n.openControl(); err != nil {
		return err
	}
	defer n.closing("control", n.control.Close)
	n.natsGroup = membership.NewNATSGroup(n.member, n.streamCopies)
	n.spreader = n.newSpreader()
	if n.host.real() {
		n.disks = host.NewDisks(cfg.Node.DataDir, adminConfig(cfg, "").AuditFile, n.lasting)
		n.goroutines = n.newBudget(cfg)
		registry.MustRegister(n.goroutines)
	}
	registry.MustRegister(n.disks)
	if err := n.openAdmin(ctx, cfg, addrs.Admin); err != nil {
		return err
	}
	defer n.closeAdmin()
	n.registerGauges(registry, cfg)
	addrs.NATS, addrs.Peer = n.fabric.URL(), n.member.Port.Addr()
	if l.app != nil {
		addrs.App = l.app.Addr().String()
	}
	n.addrs = addrs
	return n.serve(ctx, cfg, l, registry, m)
}

// serve starts the node's own goroutines and its servers, and drains when ctx
// ends or the node cannot go on.
func (n *Node) serve(ctx context.Context, cfg config.Config, l listeners, registry *prometheus.Registry, m *metrics.Metrics) (err error) {
	admin := n.adminServer(cfg, registry)
	defer n.loops.Wait()
	ticking, stopTicking := context.WithCancel(context.Background())
	defer stopTicking()
	serving, stopServing := context.WithCancel(ctx) // also ends when the node stops by itself
	defer stopServing()
	n.loops.Go(func() { n.tickLoop(ticking, actorsConfig(cfg).TickInterval()) })
	if n.host.real() {
		n.loops.Go(func() { host.TrimMemory(ticking) })
		n.loops.Go(func() { n.goroutines.Run(ticking) })
		n.loops.Go(func() { n.diagnosis.rejections.Run(ticking) })
		n.loops.Go(func() { n.diagnosis.ports.Run(serving) })
	}
	n.loops.Go(func() { n.member.FollowRing(ticking) })
	n.loops.Go(func() { n.mover.Run(ticking) })
	n.loops.Go(func() { n.guide.Run(ticking) })
	n.loops.Go(func() { n.degradeLoop(ticking) })
	n.loops.Go(func() { n.evacuator.Run(ticking) })
	n.loops.Go(func() { n.catchUpLoop(ticking) })
	n.loops.Go(func() { n.overview.traffic.Run(ticking, n.totals(m.Totals)) })
	n.loops.Go(func() { n.certificates.Run(ticking) })
	n.loops.Go(func() { n.disks.Run(ticking) })
	n.loops.Go(func() { n.member.Enter(serving) })
	n.loops.Go(func() { n.startLoop(serving) })
	n.loops.Go(func() { n.registry.Run(ticking) })
	n.loops.Go(func() { n.overview.teller.Run(ticking) })
	if j := n.journal(); j != nil {
		n.loops.Go(func() { n.member.SealJournal(ticking, j) })
		n.loops.Go(func() { n.rebornLoop(ticking) })
		n.loops.Go(func() { n.watchLosses(ticking, j) })
	}
	if n.webhooks != nil {
		n.loops.Go(func() { n.webhooks.Run(ticking) })
	}
	if n.telemetry != nil {
		n.loops.Go(func() { n.telemetry.Run(ticking) })
	}
	n.loops.Go(func() { n.natsGroup.Run(ticking) })
	n.loops.Go(func() { n.spreadReplicas(ticking) })
	n.loops.Go(func() { n.history.Run(ticking) })
	if n.tickets != nil {
		n.loops.Go(func() { n.tickets.Run(ticking) })
	}
	removed := make(chan error, 1) // has room for the one
	n.loops.Go(func() { removed <- n.member.AwaitRemoval(ticking) })
	n.loops.Go(func() { n.failed <- n.edge.Serve(l.edge) })
	if l.http3 != nil {
		n.loops.Go(func() {
			if err := n.edge.ServeHTTP3(l.http3); err != nil {
				n.failed <- err
			}
		})
	}
	n.loops.Go(func() { _ = n.edge.ServeRelay(n.member.Port.Layer(peer.Relay)) }) // until the edge closes
	n.loops.Go(func() { n.failed <- serveAdmin(admin, l.admin, cfg, n.log) })
	defer admin.Close()
	if l.balancer != nil {
		n.overview.balancer = n.serveBalancers(ticking, cfg, l)
		defer n.overview.balancer.Close()
	}
	defer n.closing("edge", n.edge.Close)
	stopApp, err := n.serveApp(cfg, l.app, m)
	if err != nil {
		return err
	}
	defer stopApp()

	close(n.started)
	n.log.Info("serving", "node", cfg.Node.ID, "version", n.version, "edge", n.addrs.Edge, "admin", n.addrs.Admin, "nats", names.RedactURLs(n.addrs.NATS))
	select {
	case err = <-n.failed:
		return fmt.Errorf("node: something that it needs broke: %w", err)
	case err = <-removed:
		err = fmt.Errorf("node %s: %w", cfg.Node.ID, err)
		n.drain(err)
		return err
	case <-n.restarts:
		n.drain(ErrRestart)
		n.lasting.Close()
		return ErrRestart
	case <-ctx.Done():
	}
	n.drain(context.Cause(ctx))
	n.lasting.Close() // that the parts miss each other is no news
	return nil
}

// closing closes a part with a time limit and logs what is left over: by then
// no caller is there to return an error to.
func (n *Node) closing(part string, close func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := close(ctx); err != nil {
		n.log.Error("close took too long", "part", part, "err", err)
	}
}

// closeTimeout bounds the close of each part after the drain.
const closeTimeout = membership.CloseTimeout

func (n *Node) openAuth(ctx context.Context, cfg config.Config, m *metrics.Metrics) error {
	c, err := cfg.Verifier()
	if err != nil {
		return err
	}
	n.verifier, err = auth.New(c, auth.Options{Log: n.lasting.Slog(), Observe: m.Verified, Omitted: m.ClaimsOmitted})
	if err != nil {
		return err
	}
	n.verifier.Open(ctx)
	return nil
}

func (n *Node) openSystem(cfg config.Config, m *metrics.Metrics) error {
	resumer, err := auth.NewResumer(auth.ResumeConfig{Secret: cfg.Auth.ResumeSecret.Reveal()}, nil)
	if err != nil {
		return err
	}
	tokens := place.Tokens{Resumer: resumer, Window: cfg.Auth.ResumeWindow, Self: n.member.Self, View: n.member.View,
		Began: time.Now()}
	n.openPlacing(cfg, tokens)
	decider, err := n.openHooks(cfg, m)
	if err != nil {
		return err
	}
	router, broker, err := n.openRoutes(cfg, m, &webhookFabric{Fabric: n.fabric, Journal: n.journal, Patterns: &n.heldPatterns})
	if err != nil {
		return err
	}
	if n.hooks != nil {
		broker = answerer{broker, n.hooks}
	}
	var grants ports.Grants // none where sessions are not resumed
	var keeper *registry.Grants
	if cfg.Auth.ResumeWindow > 0 {
		keeper = registry.NewGrants(resumer, cfg.Auth.ResumeWindow, cfg.Node.DataDir)
		grants = keeper
	}
	n.pulse, n.evacuator = rtt.New(), n.newEvacuator()
	n.system, err = actors.NewSystem(actorsConfig(cfg), actors.Deps{
		Pulse: n.pulse, RejectsResume: n.evacuator.RejectsResume,
		Broker: n.telemetry.Broker(broker), Authenticator: n.verifier, Resumer: keeper.Guard(tokens),
		Encoder: encoderOf(cfg), Recorder: m, Clock: wallClock{}, Random: crand.Reader,
		Jitter: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), Logger: n.lasting.Slog(),
		Home: n.placer.Mine, Fence: n.fence, Presence: n.presence, Journal: n.telemetry.Journal(n.keeper(cfg)), Decider: decider, Grants: grants, Router: n.telemetry.Router(router),
	})
	if err != nil {
		n.closeRoutes()
		return err
	}
	n.registry = registry.New(registry.Deps{Node: n.member.Self, DataDir: cfg.Node.DataDir, View: n.member.View, Config: n.current,
		System: n.system, Fabric: n.fabric, Presence: n.presence, Journal: n.journal, Forget: n.forget, Grants: keeper, Logger: n.log, Overview: n.openOverview()})
	n.registry.LoadLists()
	n.loads.Own, n.loads.Has = func() int { return n.system.Stats().Sessions }, n.system.HasSession
	n.mover = &place.Mover{Self: n.member.Self, Incarnation: n.member.Incarnation, System: n.system, View: n.member.View, Changed: n.member.Changed, Loads: n.loads,
		Within: func() time.Duration { return n.current().Cluster.MoveWithin }, Report: n.member.ReportRebalance, Leave: n.member.ReportLeft, Log: n.log,
		Unheard: n.lasting.New(conditions.Kind{Began: "progress of the rebalance could not be told", Grace: conditions.DefaultGrace}, "node", n.member.Self),
		Tunnels: func() int { return n.edge.Tunnels() }, Guests: func() []transport.Guest { return n.edge.Guests() }}
	n.guide = &place.Guide{Self: n.member.Self, View: n.member.View, Loads: n.loads, Guests: n.mover.Guests, Within: n.mover.Within}
	return nil
}

// openPlacing makes what decides where sessions live. It comes before the
// actors, which ask it when they name a session.
func (n *Node) openPlacing(cfg config.Config, tokens place.Tokens) {
	n.loads = place.NewLoads(n.member.Self, func() int { return 0 })
	n.placer = &place.Placer{Self: n.member.Self, View: n.member.View, Loads: n.loads, Open: tokens.Open,
		Redirects: cfg.Cluster.Placement == transport.PlaceRedirect}
	n.fence = &registry.Fence{Node: n.member.Self, Fabric: n.fabric, View: n.member.View, Log: n.lasting, Context: n.killed, Asking: &n.loops}
}

func (n *Node) openEdge(cfg config.Config, m *metrics.Metrics) (err error) {
	c := edgeConfig(cfg)
	c.Fallback, c.NameSockets = demo.SDK(transport.NotFound), n.probe != nil
	if cfg.Edge.Demo {
		c.Fallback = demo.Handler(n.demoSubjects)
	}
	if cfg.Edge.TLSCertFile != "" {
		if c.TLS, err = newTLS("edge", cfg.Edge.TLSCertFile, cfg.Edge.TLSKeyFile, n.log); err != nil {
			return err
		}
		if cfg.Edge.HTTP2 == "on" {
			c.TLS.NextProtos = []string{"h2", "http/1.1"}
		}
		c.HTTP3 = cfg.Edge.HTTP3 == "on"
		if err := n.openTickets(cfg, c.TLS); err != nil {
			return err
		}
	}
	n.edge, err = transport.NewServer(c, transport.Deps{Sessions: transport.Actors(n.system), Recorder: m, Ready: n.acceptsClients, Logger: n.lasting.Slog(),
		Placer: n.placer, Relay: n.member.Port.Layer(peer.Relay), Streams: n.streamNodes(), Evacuating: n.evacuator.Active})
	return err
}

// streamNodes returns the way to the event streams of other nodes, and theirs to this one's.
func (n *Node) streamNodes() *streamRouter {
	return &streamRouter{Self: n.member.Self, View: n.member.View, Fabric: n.fabric, Asking: &n.loops}
}

// listenToNodes hears what other nodes say over NATS, until stop.
func (n *Node) listenToNodes() (stop func(), err error) {
	return membership.ListenAll(
		n.member.Listen,
		func() (func(), error) { return n.member.ListenEvents(n.shown.Event) },
		func() (func(), error) { return n.fence.Listen(n.system) },
		n.registry.Listen,
		n.listenToProbes,
		func() (func(), error) { return n.streamNodes().Listen(n.edge.Command) },
	)
}

func (n *Node) tickLoop(ctx context.Context, every time.Duration) {
	ticker := ticks.New(every)
	defer ticker.Stop()
	for {
		n.alive.beat(time.Now())
		select {
		case <-ctx.Done():
			n.alive.rest()
			return
		case <-ticker.C:
			n.system.Tick()
		}
	}
}

// Reload takes over the live keys of next. Keys that need a restart stay as
// they are and are named in the log.
func (n *Node) Reload(next config.Config) error {
	if err := next.Validate(); err != nil {
		return err
	}
	<-n.started
	n.mu.Lock()
	defer n.mu.Unlock()
	asked := next.Edge.MaxConnections
	next = n.host.withinFiles(next.Resolve(), n.log)
	live, restart := n.config.Changed(next)
	c := n.config.WithLive(next)
	if !reflect.DeepEqual(n.streams, c.Streams()) {
		restart = append(restart, "channels[].class") // with its pattern and limits: the streams are there
	}
	verifier, err := c.Verifier()
	if err != nil {
		return err
	}
	if err := errors.Join(n.reloadAuthAndRoutes(c, verifier), n.system.SetRules(rulesOf(c)), n.edge.SetLimits(limitsOf(c)), n.reloadAdmin(c), n.reloadApp(c), n.reloadWebhooks(c)); err != nil {
		return err
	}
	n.config = c
	n.asked.Store(int64(asked))
	n.log.Info("configuration reloaded", "changed", live, "needs_restart", restart)
	return nil
}

// receiver passes what NATS and other nodes bring to the actors, which are
// opened later: until then there is no connection that it could be for.
type receiver struct {
	telemetry *otlp.Telemetry // immutable
	system    atomic.Pointer[actors.System]
}

// claims are what applications hear of the user of a session.
func (r *receiver) claims(session string) []byte {
	if s := r.system.Load(); s != nil {
		return s.PrivateClaims(session)
	}
	return nil
}

// Deliver implements fabric.Receiver.
func (r *receiver) Deliver(tenant string, p *clientv1.Publication) {
	if s := r.system.Load(); s != nil {
		r.telemetry.Deliver(tenant, p.Channel, trace.Join(p.Traceparent, p.Tracestate), func(next string) {
			p.Traceparent, p.Tracestate = trace.Split(trace.Sampled(next))
			s.DeliverPublication(tenant, p)
		})
	}
}

// Lost implements fabric.Receiver.
func (r *receiver) Lost(tenant, channel string, p *clientv1.Position) {
	if s := r.system.Load(); s != nil {
		s.Lost(tenant, channel, p)
	}
}

// DeliverUser implements fabric.Receiver.
func (r *receiver) DeliverUser(tenant, user string, data []byte) (sessions int) {
	if s := r.system.Load(); s != nil {
		return s.DeliverUser(tenant, user, data)
	}
	return 0
}

// DeliverSession implements fabric.Receiver.
func (r *receiver) DeliverSession(tenant, session string, data []byte) bool {
	s := r.system.Load()
	return s != nil && s.DeliverSession(tenant, session, data)
}

type wallClock struct{}

// Now implements actors.Clock.
func (wallClock) Now() time.Time { return time.Now() }

// WebSocket is the URL that clients of a tenant connect to.
func (a Addrs) WebSocket(tenant string) string { return "ws://" + a.Edge + "/ws/" + tenant }
