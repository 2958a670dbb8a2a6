package node

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/edge/auth"
	"hawser/edge/demo"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/observe/rtt"
	"hawser/edge/sessions/access"
	"hawser/edge/sessions/credentials"
	"hawser/edge/sessions/place"
	"hawser/edge/sessions/registry"
	"hawser/edge/transport"
	"hawser/proto/support/conditions"
)

// openMonitors creates the monitors that do not depend on any other component.
func (n *Node) openMonitors(s *startup) {
	n.certificates = host.NewCertificates(s.cfg.Node.ID, certificateFiles(s.cfg), n.conditions)
	s.collectors.MustRegister(n.certificates)
	n.openTelemetry(s.cfg, s.collectors, s.metrics)
	n.clock = host.NewClock(s.cfg.Node.ID, n.conditions)
}

// openResourceMonitors creates the monitors for disk space and goroutines.
func (n *Node) openResourceMonitors(s *startup) {
	if n.host.isReal() {
		n.disks = host.NewDisks(s.cfg.Node.DataDir, adminConfig(s.cfg, "").AuditFile, n.conditions)
		n.goroutines = n.newGoroutineBudget(s.cfg)
		s.collectors.MustRegister(n.goroutines)
	}
	s.collectors.MustRegister(n.disks, host.ACME(n.acme.Status))
}

// loadStanding determines whether this node is still a member of its cluster. The result
// affects how the embedded NATS server is started.
func (n *Node) loadStanding(ctx context.Context, s *startup) (err error) {
	s.membership = membershipConfig(s.cfg, s.addrs, n.version)
	s.membership.HasNATSRoutes = len(s.cfg.NATS.Routes) > 0
	s.membership.Continues, s.membership.HeartbeatSeq = n.pause.inherited != nil, n.pause.inherited.GetHeartbeatSeq()
	if s.standing, err = membership.CheckMembership(ctx, s.membership, n.web); err != nil {
		return err
	}
	n.prepareBalancing(s.cfg, s.listeners, s.standing.Last.Node(s.cfg.Node.ID), s.collectors)
	return nil
}

// openFabric connects to NATS. It starts the embedded server first if one is configured.
func (n *Node) openFabric(ctx context.Context, s *startup) (err error) {
	s.inbox = &receiver{telemetry: n.telemetry}
	f := fabricConfig(s.cfg, n.log, s.metrics)
	f.Embedded.Held, f.Embedded.Alone = s.standing.HoldsNATS(s.membership), s.standing.IsAlone(s.membership)
	f.Embedded.Cluster.Routes = natsRoutes(s.cfg, s.standing.Last)
	f.Embedded.Cluster.Listen = cmp.Or(n.host.RouteListen, f.Embedded.Cluster.Listen)
	f.Conditions, f.Inherited = n.conditions, n.pause.inherited.GetServer()
	if f.Embedded.TLS, err = n.natsTLS(s.cfg); err != nil {
		return err
	}
	if n.host.Dial != nil {
		f.Dialer = dialer(n.host.Dial)
	}
	startsAlone := s.cfg.Cluster.BootstrapExpect == 1 && f.Embedded.Alone
	f.Reconcile = func() bool {
		return !n.streamHold.IsActive() && (n.leader.IsLocal() || startsAlone && !n.hasGrown())
	}
	f.Forward, f.Export = n.isForwarder, n.createBroadcast()
	f.Claims, f.OnStateChange = s.inbox.privateClaims, s.inbox.StateChanged
	f.Members = func() map[string]bool { return n.links.otherMembers(s.cfg.Node.ID, s.standing.Last, startsAlone) }
	f.Tenants, f.OnStateLimit, f.OnDiskLimit = n.tenants, n.countStateRefusal, n.countDiskRefusal
	n.createHomes(s, &f)
	if n.fabric, err = fabric.Open(ctx, f, s.inbox); err != nil {
		return fmt.Errorf("nats: %w", err)
	}
	n.fabric.ExportOnClose(n.pause.inherited != nil) // in case this process fails to start; see exportCluster
	n.history = n.newHistoryMonitor()
	n.broker, n.stateStore = n.fabric, n.fabric.States()
	return nil
}

// openMember opens the node's cluster membership, including its peer port.
func (n *Node) openMember(ctx context.Context, s *startup) (err error) {
	n.member, err = membership.Open(ctx, s.membership, s.standing, n.memberDeps())
	n.links.member.Store(n.member)
	return err
}

// openAuth creates the verifier for client tokens and the store of the tenants' credentials.
func (n *Node) openAuth(ctx context.Context, cfg config.Config, m *metrics.Metrics) error {
	c, err := cfg.Verifier()
	if err != nil {
		return err
	}
	n.credentials = credentials.New(n.tenants)
	n.verifier, err = auth.New(c, auth.Options{Log: n.conditions.Slog(), Observe: m.Verified, Omitted: m.ClaimsOmitted, Tenant: n.credentials.Keys})
	if err != nil {
		return err
	}
	n.verifier.Open(ctx)
	return nil
}

// openSystem creates the actor system, its dependencies, and the components that operate on
// its sessions.
func (n *Node) openSystem(cfg config.Config, m *metrics.Metrics) error {
	resumer, err := auth.NewResumer(auth.ResumeConfig{Secret: cmp.Or(cfg.Auth.ResumeSecret.Reveal(), n.upgrades.resumeSecret), Registration: n.credentials.Registration, Region: cfg.Region.Name}, nil)
	if err != nil {
		return err
	}
	tokens := place.Tokens{Resumer: resumer, Window: cfg.Auth.ResumeWindow, Self: n.member.Self, View: n.member.View,
		Started: n.pause.startTime()}
	n.openPlacement(cfg, tokens)
	n.wrapBrokers()
	if err := n.openHooks(cfg, m); err != nil {
		return err
	}
	broker := n.shareBroker(cfg, m, &webhookFabric{Broker: n.broker, Journal: n.journal, Watchers: &n.watchers, Tenants: n.credentials})
	router, err := n.openRoutes(cfg, m, broker)
	if err != nil {
		n.closeHooks()
		return err
	}
	var checker ports.Grants // stays nil if session resumption is disabled
	var grants *access.Grants
	if cfg.Auth.ResumeWindow > 0 {
		grants = access.NewGrants(resumer, cfg.Auth.ResumeWindow, cfg.Node.DataDir)
		checker = grants
	}
	n.openProtocols(cfg)
	n.roundTrips, n.evacuator = rtt.New(), n.newEvacuator()
	n.system, err = actors.NewSystem(actorsConfig(cfg), actors.Deps{
		RTT: n.roundTrips, RejectsResume: n.evacuator.RejectsResume, States: n.states(),
		Broker: n.telemetry.Broker(broker), Limiter: n.usage, Authenticator: n.verifier, Resumer: grants.Guard(tokens),
		Encoder: encoderOf(cfg), Framer: encoderOf(cfg), Dialects: n.dialects(), Recorder: m, Clock: wallClock{}, Random: crand.Reader,
		Jitter: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), Logger: n.conditions.Slog(),
		IsHome: n.placer.IsHome, IsCutOff: n.cutOffCheck(), Fence: n.sessionFence(), Presence: n.presence, Journal: n.telemetry.Journal(n.newSessionJournal(cfg)), Decider: n.credentials, Filters: n.filters, Tenants: n.credentials, Grants: checker, Router: n.telemetry.Router(router),
	})
	if err != nil {
		n.closeRoutes()
		n.closeHooks()
		return err
	}
	n.tenants.Watch(n.enforceTenants)
	n.openRegistry(cfg, grants)
	n.openMover()
	return nil
}

// openRegistry creates the session registry and loads the access lists from disk.
func (n *Node) openRegistry(cfg config.Config, grants *access.Grants) {
	n.access = access.New(access.Deps{Node: n.member.Self, DataDir: cfg.Node.DataDir, System: n.system, Grants: grants, Logger: n.log, ClearDecisions: n.clearCachedDecisions,
		BlockCutoff: n.credentials.BlockCutoff, IsSettled: n.regionsAreSettled()})
	if n.pause.inherited != nil {
		_ = n.access.Gate.Close(n.killed) // nothing is in progress yet; adoptConns opens the gate
	}
	n.registry = registry.New(registry.Deps{
		Node: n.member.Self, View: n.member.View, System: n.system, Fabric: n.fabric, Broker: n.broker, States: n.stateStore, HomeOf: n.homes.HomeOf, Presence: n.presence,
		Journal: n.journal, ClearDecisions: n.clearCachedDecisions, Access: n.access, Overview: n.openOverview(), Recount: n.pusherCounts.Recount,
		Rule: func(tenant, channel string) (config.ChannelRule, bool) {
			return n.currentConfig().EffectiveRuleOf(tenant, channel)
		},
		Subject:  func(tenant, channel string) string { return n.currentConfig().Subject(tenant, channel) },
		HasHooks: func() bool { return n.currentConfig().Hooks.URL != "" },
	})
	n.openUsers(cfg)
	n.access.Load()
	n.tenants.Watch(n.dropRemovedBlocks)
}

// openMover creates the components that move sessions between nodes.
func (n *Node) openMover() {
	n.loads.LocalSessions, n.loads.HasSession = func() int { return n.system.Stats().Sessions }, n.system.HasSession
	n.mover = &place.Mover{Self: n.member.Self, Incarnation: n.member.Incarnation, System: n.system, View: n.member.View, Changed: n.member.Changed, Loads: n.loads,
		Within: func() time.Duration { return n.currentConfig().Cluster.MoveWithin }, Report: n.member.ReportRebalance, Leave: n.member.ReportLeft, Log: n.log,
		ReportFailure: n.conditions.New(conditions.Kind{Began: "cannot report rebalance progress to the leader", Grace: conditions.DefaultGrace}, "node", n.member.Self),
		Tunnels:       func() int { return n.edge.Tunnels() }, Guests: func() []transport.Guest { return n.edge.Guests() }}
	n.guide = &place.Guide{Self: n.member.Self, View: n.member.View, Loads: n.loads, Guests: n.mover.Guests, Within: n.mover.Within}
}

// openPlacement creates the components that decide which node serves a session. It must run
// before the actor system is created, because the actors use the placer to choose session
// IDs.
func (n *Node) openPlacement(cfg config.Config, tokens place.Tokens) {
	n.loads = place.NewLoads(n.member.Self, func() int { return 0 })
	n.loads.Pools = n.pools()
	n.placer = &place.Placer{Self: n.member.Self, View: n.member.View, Loads: n.loads, Open: tokens.Open,
		Redirects: cfg.Cluster.Placement == transport.PlaceRedirect}
	n.fence = &place.Fence{Node: n.member.Self, Fabric: n.fabric, View: n.member.View, Log: n.conditions, Context: n.killed, Pending: &n.loops}
}

// openEdge creates the transport server for clients. It does not start serving.
func (n *Node) openEdge(cfg config.Config, m *metrics.Metrics) (err error) {
	c := edgeConfig(cfg)
	c.Fallback, c.SocketCookies = demo.SDK(transport.NotFound), n.probe != nil
	if cfg.Edge.Demo {
		c.Fallback = demo.Handler(n.demoSubjects)
	}
	c.Fallback, c.IsBackend = n.withGateways(c.Fallback), n.isBackend
	c.InheritsCompression = n.inheritsCompression()
	if cfg.ServesTLS() {
		if c.TLS, err = n.newEdgeTLS(cfg); err != nil {
			return err
		}
		c.HTTP3 = cfg.Edge.HTTP3 == "on"
		if err := n.openTickets(cfg, c.TLS); err != nil {
			return err
		}
	}
	n.edge, err = transport.NewServer(c, transport.Deps{Sessions: transport.Actors(n.system), Recorder: m, Ready: n.acceptsClients, Logger: n.conditions.Slog(),
		Endpoints: n.endpoints, Limiter: n.usage, Tenant: n.credentials.Handshake, Placer: n.placer, Relay: n.member.Port.Layer(peer.Relay), Streams: n.newStreamRouter(), Evacuating: n.rejectsRelays})
	return err
}

// newStreamRouter returns a router that forwards client commands to event streams (SSE) on
// other nodes.
func (n *Node) newStreamRouter() *streamRouter {
	return &streamRouter{Self: n.member.Self, View: n.member.View, Fabric: n.fabric, Pending: &n.loops}
}

// subscribeToPeers subscribes to the NATS subjects for messages from other nodes. The
// "stop" function ends the subscriptions.
func (n *Node) subscribeToPeers() (stop func(), err error) {
	return membership.ListenAll(
		n.member.Listen,
		func() (func(), error) { return n.member.ListenEvents(n.events.Event) },
		func() (func(), error) { return n.fence.Listen(n.system) },
		n.registry.Listen,
		n.subscribeToProbes,
		n.subscribeToUsage,
		func() (func(), error) { return n.newStreamRouter().Listen(n.edge.Command) },
	)
}

type wallClock struct{}

// Now returns the current time.
func (wallClock) Now() time.Time { return time.Now() }
