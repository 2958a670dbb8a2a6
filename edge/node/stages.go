package node

import (
	"context"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/edge/auth"
	"hawser/edge/node/adminserver"
	"hawser/edge/node/appserver"
	"hawser/edge/node/backends"
	"hawser/edge/node/backups"
	"hawser/edge/node/balancing"
	"hawser/edge/node/certs"
	"hawser/edge/node/clients"
	"hawser/edge/node/clustering"
	"hawser/edge/node/component"
	"hawser/edge/node/dialects"
	"hawser/edge/node/directory"
	"hawser/edge/node/drain"
	"hawser/edge/node/federation"
	"hawser/edge/node/journaling"
	"hawser/edge/node/messaging"
	"hawser/edge/node/monitors"
	"hawser/edge/node/placing"
	"hawser/edge/node/readiness"
	"hawser/edge/node/resumesecret"
	"hawser/edge/node/sessions"
	"hawser/edge/node/settings"
	"hawser/edge/node/tenancy"
	"hawser/edge/node/upgrade"
	"hawser/edge/node/webhooks"
	"hawser/edge/sessions/credentials"
	"hawser/edge/sessions/evacuate"
	"hawser/edge/transport"
	clusterv1 "hawser/proto/cluster/v1"
)

// This file contains the stages that openComponents lists. Each stage is a method of the result of the
// previous one, and its own result embeds that result. The compiler therefore checks that a component
// uses only those that are already open. A result holds only what later stages need.

// localStage is the result of openLocal.
type localStage struct {
	*wiring
	meter       *tenancy.Meter
	telemetry   *monitors.Telemetry
	protocols   *dialects.Protocols
	verifier    *auth.Verifier
	credentials *credentials.Store
}

// openLocal opens the components that need no other node.
func (w *wiring) openLocal(ctx context.Context) (*localStage, error) {
	w.components.Add("settings", w.settings)
	meter := tenancy.NewMeter(w.env, tenancy.MeterDeps{
		Tenants: &w.registered,
		Member:  w.later.member.Load,
		Fabric:  w.later.fabric,
		System:  w.later.system.Load,
	})
	w.components.Add("usage", meter)
	w.components.Add("authority", certs.OpenAuthority(w.env, w.options.sources))
	w.components.Add("expiry", certs.WatchExpiry(w.env))
	telemetry := monitors.NewTelemetry(w.env)
	w.components.Add("telemetry", telemetry)

	protocols := dialects.New(w.env, &w.registered)
	tokens, err := tenancy.OpenAuth(ctx, w.env, &w.registered, w.later.isLoading, protocols.TenantWebhooks)
	if err != nil {
		return nil, err
	}
	w.components.AddClosing(component.WithActors, "auth", tokens)
	verifier, credentials := tokens.Verifier(), tokens.Credentials()

	if err := protocols.Open(verifier, w.later.isLoading); err != nil {
		return nil, err
	}
	w.components.AddClosing(component.BeforeActors, "protocols", protocols)

	return &localStage{
		wiring:      w,
		meter:       meter,
		telemetry:   telemetry,
		protocols:   protocols,
		verifier:    verifier,
		credentials: credentials,
	}, nil
}

// clusterStage is the result of openCluster.
type clusterStage struct {
	*localStage
	regions    *federation.Regions
	disk       *diskprobe.Probe
	standing   clustering.Standing
	broker     *messaging.Broker
	nats       *fabric.Fabric
	cluster    *clustering.Member
	member     *membership.Member
	tenantCopy *tenancy.Copy
	stored     *settings.Service
}

// openCluster opens the components that connect the node to its cluster.
func (s *localStage) openCluster(ctx context.Context) (*clusterStage, error) {
	regions := s.openRegions()

	standing, err := clustering.LoadStanding(ctx, s.env, s.addrs, s.inherited, s.web)
	if err != nil {
		return nil, err
	}
	if s.inherited == nil && standing.HasSettings() {
		s.settings.RequireCatchUp()
	}
	disk := s.host.NewDiskProbe(s.env.Config().Node.DataDir)
	broker, err := messaging.Open(ctx, s.env, messaging.Deps{
		Disk:          disk,
		Host:          s.host,
		Web:           s.web,
		Standing:      standing,
		Inherited:     s.inherited,
		Leader:        &s.leader,
		Tenants:       &s.registered,
		IsLoading:     s.later.isLoading,
		Keys:          appserver.NATSKeys(s.later.app.Load),
		Usage:         s.meter.Usage(),
		Telemetry:     s.telemetry.Exporter(),
		Hold:          &s.streamHold,
		IsHandingOver: s.handover.IsCommitted,
		Share:         regions.Share,
		Reshare:       regions.SwitchSharing,
		Member:        s.later.member.Load,
		System:        s.later.system.Load,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("fabric", broker)
	nats := broker.Fabric()
	s.later.broker.Store(broker)

	cluster, err := clustering.Open(ctx, s.env, clustering.Deps{
		Standing:      standing,
		Host:          s.host,
		Web:           s.web,
		Fabric:        nats,
		Leader:        &s.leader,
		OnEntered:     func(ctx context.Context) { s.later.directory.Load().SyncAccess(ctx) },
		OnIncarnation: s.recorder.Begin,
	})
	if err != nil {
		return nil, err
	}
	s.components.AddClosing(component.WithActors, "cluster", cluster)
	member := cluster.Membership()
	s.later.member.Store(member)
	s.addrs.NATS, s.addrs.Peer = nats.URL(), member.Port.Addr()

	tenantCopy := tenancy.OpenCopy(s.env, member, &s.registered)
	s.components.AddClosing(component.WithActors, "tenant copy", tenantCopy)
	s.later.tenantCopy.Store(tenantCopy)
	stored := settings.Open(s.env, settings.Deps{
		Store:      s.settings,
		Member:     member,
		Components: &s.components,
		Sources:    s.options.sources,
		IsLeaving:  s.handover.IsLeaving,
		MayStore:   nats.MayStore,
	})
	s.components.AddClosing(component.WithActors, "stored settings", stored)

	return &clusterStage{
		localStage: s,
		regions:    regions,
		disk:       disk,
		standing:   standing,
		broker:     broker,
		nats:       nats,
		cluster:    cluster,
		member:     member,
		tenantCopy: tenantCopy,
		stored:     stored,
	}, nil
}

// fetchKeys implements directory.Deps.FetchKeys.
func (s *clusterStage) fetchKeys(ctx context.Context, node string) error {
	if err := s.tenantCopy.Feed().Fetch(ctx, node, s.member.ClusterID()); err != nil {
		return err
	}
	return s.stored.CatchUpWith(ctx, node)
}

// sessionStage is the result of openSessions.
type sessionStage struct {
	*clusterStage
	members       *sessions.Presence
	placement     *placing.Placement
	evacuator     *evacuate.Evacuator
	brokers       messaging.Brokers
	watchedBroker *webhooks.Broker
	rawPaths      *backends.RawPaths
	conns         *sessions.Actors
	system        *actors.System
}

// openSessions opens the actors, which serve the sessions, and the components that they call.
func (s *clusterStage) openSessions() (*sessionStage, error) {
	members, err := sessions.OpenPresence(s.env, sessions.PresenceDeps{
		Fabric:    s.nats,
		Member:    s.member,
		Sink:      s.broker.PresenceSink(),
		Inherited: s.inherited,
		Share:     s.regions.SharePresence,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("presence", members)
	s.later.presence.Store(members.Service())

	filters, err := s.openFilters()
	if err != nil {
		return nil, err
	}

	generated := resumesecret.Open(s.env, s.handover.ResumeSecret())
	s.components.Add("resume secret", generated)
	s.handover.CarryResumeSecret(generated.Secret())

	placement, err := placing.Open(s.env, placing.Deps{
		Web:          s.web,
		Member:       s.member,
		Leader:       &s.leader,
		Broker:       s.broker,
		Tenants:      &s.registered,
		Credentials:  s.credentials,
		ResumeSecret: generated.Secret(),
		Started:      s.handover.StartTime(),
		System:       s.later.system.Load,
		Edge:         s.later.edge.Load,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("placement", placement)
	evacuator := placement.Evacuator()

	// A client's request passes through these layers from the last to the first.
	brokers := s.regions.WrapBrokers(s.broker.Brokers())
	watchedBroker := webhooks.NewBroker(brokers.Channels, s.recorder.Journal, s.credentials)
	sharedBroker := s.meter.ShareBroker(watchedBroker)
	tracedBroker := s.telemetry.Exporter().Broker(sharedBroker)

	hooks, err := backends.OpenHooks(s.env, backends.HooksDeps{
		Fabric:      s.nats,
		Verifier:    s.verifier,
		Credentials: s.credentials,
		Claims:      s.later.privateClaims,
	})
	if err != nil {
		return nil, err
	}
	s.components.AddClosing(component.BeforeActors, "hooks", hooks)

	rawPaths := backends.NewRawPaths(s.env, s.credentials)
	s.components.AddClosing(component.BeforeActors, "raw", rawPaths)

	routes, err := backends.OpenRoutes(s.env, backends.RoutesDeps{
		Shares:      sharedBroker,
		Fabric:      s.nats,
		Credentials: s.credentials,
	})
	if err != nil {
		return nil, err
	}
	s.components.AddClosing(component.BeforeActors, "routes", routes)

	absence := s.nats.Absence()
	conns, err := sessions.Open(s.env, sessions.Deps{
		Watchdog:      &s.watchdog,
		IsHandingOver: s.handover.IsCommitted,
		Export:        s.handover.ExportActors,
		Rules:         s.protocols.NewRuleFeed(),
		Ports: actors.Deps{
			Broker:        tracedBroker,
			States:        brokers.ActorStates(),
			Presence:      members.Service(),
			Dialects:      append(s.protocols.Dialects(), rawPaths.Dialects()...),
			Journal:       s.telemetry.Exporter().Journal(s.recorder.Port(s.env.Config())),
			Router:        s.telemetry.Exporter().Router(routes.Router()),
			Filters:       filters.Port(),
			Authenticator: s.verifier,
			Decider:       s.credentials,
			Tenants:       s.credentials,
			Limiter:       s.meter.Usage(),
			Resumer:       placement.Resumer(),
			Grants:        placement.Grants(),
			RejectsResume: evacuator.RejectsResume,
			HoldsCommands: func() bool { return !absence.Serves() },
			EndsHold:      absence.Refuses,
			IsHome:        placement.Placer().IsHome,
			Fence:         s.regions.WrapFence(placement.Fence()),
			IsCutOff:      s.regions.CutOffCheck(),
		},
	})
	if err != nil {
		return nil, err
	}
	s.components.AddClosing(component.WithActors, "actors", conns)
	system := conns.System()
	s.later.system.Store(system)

	return &sessionStage{
		clusterStage:  s,
		members:       members,
		placement:     placement,
		evacuator:     evacuator,
		brokers:       brokers,
		watchedBroker: watchedBroker,
		rawPaths:      rawPaths,
		conns:         conns,
		system:        system,
	}, nil
}

// trackingStage is the result of openTracking.
type trackingStage struct {
	*sessionStage
	lookup      *directory.Directory
	allSessions directory.Sessions
	moves       *placing.Moves
	records     *journaling.Journal
	journal     *journal.Journal // nil if the journal is disabled
	probe       *journaling.Probe
	events      *webhooks.Webhooks
}

// openTracking opens the components that find, move and record the sessions.
func (s *sessionStage) openTracking() (*trackingStage, error) {
	lookup := directory.New(s.env, directory.Deps{
		Member:        s.member,
		Broker:        s.broker,
		Brokers:       s.brokers,
		Presence:      s.members.Service(),
		System:        s.system,
		Credentials:   s.credentials,
		Grants:        s.placement.Grants(),
		FetchKeys:     s.fetchKeys,
		IsUpgraded:    s.inherited != nil,
		PausedAt:      s.handover.PausedAt(),
		IsSettled:     s.regions.SettledCheck(),
		Journal:       s.recorder.Journal,
		HomeOf:        s.regions.HomeOf,
		Rule:          s.protocols.RuleOf,
		Recount:       s.protocols.Recount,
		NATS:          func() *api.NATS { return s.later.replicas.Load().State() },
		Webhooks:      func(ctx context.Context) (*api.Webhooks, error) { return s.later.webhooks.Load().States(ctx) },
		DescribeLinks: s.components.DescribeLinks,
	})
	s.components.Add("directory", lookup)
	s.later.directory.Store(lookup)
	s.openRegionUsers(lookup)
	lookup.Access().Load()
	allSessions := s.regions.WrapCluster(lookup.Cluster())

	// This must precede webhooks.Open, because the watchers of the tenants run in the order of registration.
	s.components.Add("tenants", tenancy.Watch(s.env, tenancy.Deps{
		Tenants:     &s.registered,
		TenantFeed:  s.tenantCopy.Feed(),
		Credentials: s.credentials,
		Verifier:    s.verifier,
		Usage:       s.meter.Usage(),
		Member:      s.member,
		Leader:      &s.leader,
		Fabric:      s.nats,
		Presence:    s.members.Service(),
		System:      s.system,
		Access:      lookup.Access(),
		Protocols:   s.protocols,
		Settings:    s.settings.Summary,
		Fleet:       s.later.fleet,
	}))
	moves := s.placement.NewMoves(s.system)
	s.components.Add("moves", moves)

	records, err := journaling.Open(s.env, journaling.Deps{
		Recorder:  &s.recorder,
		Inherited: s.inherited,
		Fabric:    s.nats,
		Member:    s.member,
		Leader:    &s.leader,
		System:    s.system,
		DrainErr:  s.cluster.DrainErr,
		Announce:  s.cluster.Announce,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("journal", records)
	journal := s.recorder.Journal()
	probe := journaling.OpenProbe(s.env, &s.recorder, s.listeners.Edge, s.inherited.GetProbing())
	s.components.Add("probe", probe)

	events, err := webhooks.Open(s.env, webhooks.Deps{
		Broker:      s.watchedBroker,
		Journal:     journal,
		States:      s.nats.States(),
		Leader:      &s.leader,
		Tenants:     &s.registered,
		Credentials: s.credentials,
		Presence:    s.members.Service(),
		System:      s.system,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("webhooks", events)
	s.later.webhooks.Store(events)
	s.rawPaths.Attach(s.system)
	s.protocols.Attach(dialects.Deps{
		Member:   s.member,
		Presence: s.members.Service(),
		System:   s.system,
		Registry: lookup.Registry(),
		Sessions: allSessions,
		Webhooks: events,
	})

	return &trackingStage{
		sessionStage: s,
		lookup:       lookup,
		allSessions:  allSessions,
		moves:        moves,
		records:      records,
		journal:      journal,
		probe:        probe,
		events:       events,
	}, nil
}

// portStage is the result of openPorts.
type portStage struct {
	*trackingStage
	disks     *monitors.Disks
	ready     *readiness.Checker
	app       *appserver.Server
	outbox    *backends.Outbox
	balancers *balancing.Balancers
	port      *clients.Port
	edge      *transport.Server
}

// openPorts opens the components that serve clients, backends and load balancers. They do not serve
// until the steps of listStarts have run.
func (s *trackingStage) openPorts() (*portStage, error) {
	disks := monitors.NewDisks(s.env, s.disk, s.nats, s.member)
	s.components.Add("disks", disks)
	ready := readiness.New(s.env, readiness.Deps{
		Web:            s.web,
		Member:         s.member,
		Leader:         &s.leader,
		Broker:         s.broker,
		TenantFeed:     s.tenantCopy.Feed(),
		Journal:        s.journal,
		System:         s.system,
		DrainErr:       s.cluster.DrainErr,
		DiskErr:        disks.Ready,
		CertificateErr: s.later.certificateErr,
		SettingsErr:    s.settings.Ready,
		IsSettling:     s.handover.IsSettling,
		SettlesBy:      s.handover.SettlesBy(),
		PodRevision:    s.options.podRevision,
	})
	s.components.Add("readiness", ready)

	certificates, err := certs.OpenEdge(s.env, certs.EdgeDeps{
		Member:     s.member,
		Leader:     &s.leader,
		Links:      s.regions.Links(),
		Challenges: s.listeners.Challenges,
		Ready:      ready.Ready,
		Fleet:      s.later.fleet,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("certificates", certificates)
	s.later.certificates.Store(certificates)

	app, err := appserver.New(s.env, appserver.Deps{
		Listener:      s.listeners.App,
		Member:        s.member,
		Fabric:        s.nats,
		Broker:        s.meter.ShareAppBroker(s.brokers.Channels),
		States:        s.brokers.States,
		Cluster:       s.allSessions,
		Observer:      s.system,
		Credentials:   s.credentials,
		IsLoading:     s.later.isLoading,
		Usage:         s.meter.Usage(),
		Gateways:      s.protocols.Gateways,
		Rules:         s.protocols.NewRuleFeed(),
		Ready:         ready.Ready,
		IsEvacuating:  s.evacuator.Active,
		IsHandingOver: s.handover.IsCommitted,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("app", app)
	s.later.app.Store(app)

	outbox := s.openOutbox(app, ready)
	balancers := s.openBalancers(ready, disks, certificates)

	port, err := clients.New(s.env, clients.Deps{
		Listeners:      s.listeners,
		Addrs:          s.addrs,
		TLS:            certificates.TLS(),
		Member:         s.member,
		Fabric:         s.nats,
		System:         s.system,
		Placer:         s.placement.Placer(),
		Credentials:    s.credentials,
		Usage:          s.meter.Usage(),
		Endpoints:      s.protocols.Endpoints(),
		Raw:            s.rawPaths,
		Gateways:       app,
		AcceptsClients: balancers.AcceptsClients,
		RefusesClient:  s.evacuator.RefusesClient,
		RejectsRelays: func() bool {
			isOutdated := s.env.IsCatchingUp() || !s.nats.Absence().Serves()
			return isOutdated || s.evacuator.Active() || s.handover.IsLeaving() || !s.env.Life.HasStarted()
		},
		HasProbe:            s.probe.IsActive(),
		InheritsCompression: s.handover.InheritsCompression(),
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("edge", port)
	edge := port.Server()
	s.later.edge.Store(edge)

	return &portStage{
		trackingStage: s,
		disks:         disks,
		ready:         ready,
		app:           app,
		outbox:        outbox,
		balancers:     balancers,
		port:          port,
		edge:          edge,
	}, nil
}

// monitorStage is the result of openMonitors.
type monitorStage struct {
	*portStage
	control  *clustering.Control
	replicas *messaging.Replicas
}

// openMonitors opens the components that observe the node and its cluster. It also makes the node known
// to its peers, by subscribing to their messages and starting the heartbeats.
func (s *portStage) openMonitors() (*monitorStage, error) {
	if !s.env.IsSimulated {
		s.components.Add("process", monitors.NewProcess(s.env, s.edge, s.nats, s.regions.Goroutines))
		s.components.Add("streams", monitors.NewStreams(s.nats))
	}
	s.components.Add("lateness", monitors.NewLateness(s.env))
	s.components.Add("diagnosis", monitors.NewDiagnosis(s.env, monitors.DiagnosisDeps{
		Listeners:   s.listeners,
		Member:      s.member,
		Fabric:      s.nats,
		System:      s.system,
		Edge:        s.edge,
		APIArrivals: s.app.Arrivals,
	}))
	// A component.PeerListener that is added after this call is never subscribed.
	if err := s.components.ListenToPeers(); err != nil {
		return nil, err
	}
	s.openOutlook()

	control, err := s.cluster.StartControl(clustering.ControlDeps{
		System:         s.system,
		Heartbeat:      s.components.Heartbeat,
		PendingRestart: func() []string { return s.settings.Summary().GetPendingRestart() },
		OnLoads: func(loads *clusterv1.Loads) {
			s.placement.StoreLoads(loads)
			s.balancers.StoreLoads(loads)
		},
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("control", control)
	s.later.control.Store(control)

	replicas := messaging.NewReplicas(s.env, messaging.ReplicasDeps{
		Fabric:  s.nats,
		Member:  s.member,
		Leader:  &s.leader,
		Journal: s.journal,
		Marks:   s.events.Marks(),
	})
	s.components.Add("replicas", replicas)
	s.later.replicas.Store(replicas)
	slowCores := messaging.NewSlowCores(s.env, messaging.SlowCoresDeps{
		Fabric:           s.nats,
		Member:           s.member,
		IsOverloadShared: s.placement.IsOverloadShared,
	})
	s.components.Add("slow cores", slowCores)
	s.components.Add("roles", messaging.NewRoles(s.env, messaging.RolesDeps{
		Fabric:     s.nats,
		Member:     s.member,
		Leader:     &s.leader,
		SlowCores:  slowCores,
		Disk:       s.disk,
		IsDiskFull: s.disks.IsFull,
	}))

	return &monitorStage{
		portStage: s,
		control:   control,
		replicas:  replicas,
	}, nil
}

// operationStage is the result of openOperations, and therefore of all stages.
type operationStage struct {
	*monitorStage
	drainer  *drain.Drainer
	upgrader *upgrade.Upgrader
	admin    *adminserver.Server
}

// openOperations opens the components that carry out an operator's requests. The admin port must be
// last, because it collects the operations and routes of the components in the list.
func (s *monitorStage) openOperations(ctx context.Context) (*operationStage, error) {
	archives, err := backups.Open(s.env, backups.Deps{
		Hold:         &s.streamHold,
		Member:       s.member,
		Settings:     s.stored,
		Fabric:       s.nats,
		TenantFeed:   s.tenantCopy.Feed(),
		Access:       s.lookup.Access(),
		Peers:        s.lookup.Registry(),
		Journal:      s.journal,
		Webhooks:     s.events,
		DrainErr:     s.cluster.DrainErr,
		RenewSegment: s.records.RenewSegment,
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("backups", archives)

	drainer := drain.New(s.env, drain.Deps{
		Member:       s.member,
		Placer:       s.placement.Placer(),
		System:       s.system,
		Edge:         s.edge,
		IsSupervised: s.options.supervised,
	})
	s.components.Add("drain", drainer)
	upgrader := upgrade.NewUpgrader(s.env, s.handover, upgrade.Deps{
		Listeners:  s.listeners,
		Member:     s.cluster,
		Control:    s.control,
		Fabric:     s.nats,
		Presence:   s.members.Service(),
		Journal:    s.journal,
		Actors:     s.conns,
		Access:     s.lookup.Access(),
		Edge:       s.edge,
		Configured: s.settings.Configured,
		App:        s.app.API(),
		BackupTask: archives.Busy,
		Cursors:    s.regions.BroadcastCursors,
		HasProbe:   s.probe.IsActive(),
	})
	s.components.Add("upgrade", upgrader)

	admin, err := adminserver.Open(ctx, s.env, adminserver.Deps{
		Listener:   s.listeners.Admin,
		Member:     s.cluster,
		Operations: component.All[component.AdminExtender](&s.components),
		Routes:     component.All[component.RouteAdder](&s.components),
	})
	if err != nil {
		return nil, err
	}
	s.components.Add("admin", admin)
	s.later.admin.Store(admin)

	return &operationStage{
		monitorStage: s,
		drainer:      drainer,
		upgrader:     upgrader,
		admin:        admin,
	}, nil
}
