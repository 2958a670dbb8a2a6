package messaging

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"hawser/actors"
	"hawser/cluster/backup"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/gate"
	"hawser/cluster/membership"
	"hawser/cluster/optional/regions/homes"
	"hawser/cluster/presence"
	"hawser/cluster/tenants"
	"hawser/cluster/tenants/usage"
	"hawser/edge/node/clustering"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/observe/otlp"
	"hawser/edge/sessions/place"
	clusterv1 "hawser/proto/cluster/v1"
	pausev1 "hawser/proto/support/pause/v1"
)

// Deps holds the dependencies of a Broker. The functions that return a component return nil until
// that component is open.
type Deps struct {
	Host      machine.Host
	Web       *http.Client // client for the admin endpoints of other nodes
	Standing  clustering.Standing
	Disk      *diskprobe.Probe
	Inherited *pausev1.State // nil unless this process continues an earlier one
	Leader    *membership.Leader
	Tenants   *tenants.Registry
	IsLoading func() bool // reports whether Tenants may be outdated
	Keys      gate.Keys
	Usage     *usage.Meter
	Telemetry *otlp.Telemetry
	Hold      *backup.Hold // active while a restore replaces the streams
	// IsHandingOver reports whether the node is stopping for an in-place upgrade.
	IsHandingOver func() bool
	// Share adds the channels that are shared with other regions to the fabric's configuration. It
	// returns nil outside a named region.
	Share func(*fabric.Config, homes.Receiver) *homes.Service
	// Reshare applies the shared channels of a new version of the settings.
	Reshare func(config.Config)

	Member func() *membership.Member
	System func() *actors.System
}

// Broker is the node's connection to NATS, including the embedded server.
type Broker struct {
	env     component.Env
	deps    Deps
	inbox   *receiver
	fabric  *fabric.Fabric
	history *host.History
}

var (
	_ component.Runner            = (*Broker)(nil)
	_ component.ServingRunner     = (*Broker)(nil)
	_ component.Closer            = (*Broker)(nil)
	_ component.TroubleReporter   = (*Broker)(nil)
	_ component.HeartbeatReporter = (*Broker)(nil)
	_ component.LinkDescriber     = (*Broker)(nil)
)

// Open connects to NATS. It starts the embedded server first if one is configured.
func Open(ctx context.Context, env component.Env, deps Deps) (br *Broker, err error) {
	br = &Broker{env: env, deps: deps, inbox: &receiver{telemetry: deps.Telemetry, system: deps.System}}
	f, err := br.configure(env.Config())
	if err != nil {
		return nil, err
	}
	br.inbox.homes = deps.Share(&f, br.inbox)
	if br.fabric, err = fabric.Open(ctx, f, br.inbox); err != nil {
		return nil, fmt.Errorf("nats: %w", err)
	}
	br.inbox.absence = br.fabric.Absence()
	br.fabric.ExportOnClose(deps.Inherited != nil) // for a rollback, in case this process fails to start
	br.history = br.newHistoryMonitor()
	metrics.Register(env.Registry, br.fabric.Role().Backends)
	metrics.Register(env.Registry, br.fabric.States().Stats)
	metrics.Register(env.Registry, br.fabric.Absence().Stats)
	return br, nil
}

// configure returns the fabric's configuration, with the callbacks into this node.
func (br *Broker) configure(cfg config.Config) (f fabric.Config, err error) {
	d := br.deps
	f = FabricConfig(cfg, br.env.Log, br.env.Metrics)
	f.RecoveryLimits = func() (int, int) { return recoveryLimits(br.env.Config().Edge) }
	f.Embedded.Held, f.Embedded.Alone = d.Standing.HoldsNATS(), d.Standing.IsAlone()
	f.Role, f.Embedded.Disk = d.Standing.Role(), d.Disk
	f.Embedded.Cluster.Routes = clustering.NATSRoutes(cfg, d.Standing.LastRing())
	f.Embedded.Cluster.IsRetired = br.isClientRoute
	f.Embedded.Cluster.Listen = cmp.Or(d.Host.RouteListen, f.Embedded.Cluster.Listen)
	f.Embedded.Network.Listen, f.Embedded.Network.Dial = d.Host.Listen, d.Host.Dial
	f.Conditions, f.Inherited, f.Replay = br.env.Conditions, d.Inherited.GetServer(), d.Inherited.GetReplay()
	if d.Host.Dial != nil {
		f.Dialer = machine.Dialer(d.Host.Dial)
	}
	startsAlone := cfg.Cluster.BootstrapExpect == 1 && f.Embedded.Alone
	isStillAlone := func() bool { return startsAlone && !br.HasGrown() }
	f.Reconcile = func() bool {
		if d.Hold.IsActive() {
			return false
		}
		return d.Leader.IsLocal() || isStillAlone()
	}
	f.Members = func() map[string]bool { return br.otherMembers(startsAlone) }
	f.Voters, f.Lateness = br.voters, br.env.Lateness
	f.Version, f.IsCatchingUp, f.Subscribers = cfg.Version, br.env.IsCatchingUp, subscribers{br}
	f.Forward, f.Tenants, f.Home = br.isForwarder, d.Tenants, br.homeOf
	f.Claims, f.OnStateChange = br.inbox.privateClaims, br.inbox.StateChanged
	f.OnStateLimit = func(tenant string) { d.Usage.CountRefusal(tenant, tenants.LimitStateBytes) }
	f.OnDiskLimit = func(tenant string) { d.Usage.CountRefusal(tenant, tenants.LimitDisk) }
	f.Embedded.TLS, err = br.natsTLS(cfg)
	return f, err
}

// homeOf implements fabric.Config.Home.
func (br *Broker) homeOf(tenant, session string) string {
	member := br.deps.Member()
	if member == nil {
		return ""
	}
	return place.Pools{Tenants: br.deps.Tenants.Current}.HomeOf(member.View(), tenant, session)
}

// Fabric returns the NATS layer.
func (br *Broker) Fabric() *fabric.Fabric { return br.fabric }

// PresenceSink returns the receiver that passes presence events to the actor system.
func (br *Broker) PresenceSink() presence.Sink { return br.inbox }

// Run implements component.Runner.
func (br *Broker) Run(ctx context.Context) {
	component.RunAll(ctx, br.history.Run, br.lossLoop, br.admitBackends)
}

// admitBackends opens the NATS port after an in-place upgrade, when the node has started.
func (br *Broker) admitBackends(ctx context.Context) {
	select {
	case <-br.env.Life.Started():
		br.fabric.AdmitBackends(ctx)
	case <-ctx.Done():
	}
}

// RunUntilStop implements component.ServingRunner. When the node begins to stop, the nodes that use its
// NATS server move to another core node.
func (br *Broker) RunUntilStop(ctx context.Context) {
	<-ctx.Done()
	if !br.deps.IsHandingOver() { // an upgrade has done this before it paused the connections
		br.fabric.Role().HandOffClients(br.env.Life.Killed())
	}
}

// Troubles implements component.TroubleReporter.
func (br *Broker) Troubles(time.Time) []*clusterv1.Trouble {
	return slices.Concat(br.linkTroubles(), br.natsTLSTroubles(), br.storageTroubles())
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (br *Broker) ReportHeartbeat(h *membership.HeartbeatStats) {
	h.StandsAside = br.fabric.StandsAside()
}

// DescribeLinks implements component.LinkDescriber.
func (br *Broker) DescribeLinks(a *clusterv1.LinksAnswer) {
	stats := br.fabric.Stats()
	a.Nats, a.NatsUp = uint32(stats.Links), uint32(stats.LinksUp)
}

// Close implements component.Closer.
func (br *Broker) Close(ctx context.Context) error { return br.fabric.Close(ctx) }

// Err returns an error in the following cases:
//
//   - NATS is unavailable.
//   - The disk that stores the JetStream streams does not work.
//   - History is unavailable on this node but works on another node.
func (br *Broker) Err() error {
	if err := br.fabric.Ready(); err != nil {
		return err
	}
	if err := br.fabric.Halted(); err != nil {
		return err
	}
	if a := br.fabric.Absence(); a.Refuses() && a.HasServed() {
		return absence.ErrBehind
	}
	return br.history.Isolated()
}

// voters implements fabric.Config.Voters.
func (br *Broker) voters() []string {
	if m := br.deps.Member(); m != nil && m.Group != nil {
		return m.Group.VoterIDs()
	}
	return nil
}

// isForwarder reports whether this node is responsible for republishing messages that were
// sent to the wrong NATS subject. Such mistakes are possible because each channel has two
// possible subjects.
func (br *Broker) isForwarder() bool {
	return br.env.Life.HasStarted() && membership.Forwarder(br.deps.Member().View()) == br.env.Node
}

// HasGrown reports whether the running node has found other members. A node that is alone maintains
// the streams without waiting for an election. It must then stop, because two nodes would overwrite
// each other's changes to a stream's configuration.
func (br *Broker) HasGrown() bool {
	return br.env.Life.HasStarted() && len(br.deps.Member().Others()) > 0
}

// storageTroubles reports problems with the history and state of registered tenants.
func (br *Broker) storageTroubles() (all []*clusterv1.Trouble) {
	for _, what := range br.fabric.TenantProblems() {
		all = append(all, &clusterv1.Trouble{What: what, Runbook: "tenant-storage"})
	}
	return all
}
