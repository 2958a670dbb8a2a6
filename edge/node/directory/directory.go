package directory

import (
	"context"
	"time"

	"hawser/actors"
	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/cluster/ring"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/messaging"
	"hawser/edge/observe/traffic"
	"hawser/edge/sessions/access"
	"hawser/edge/sessions/credentials"
	"hawser/edge/sessions/registry"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps holds the dependencies of a Directory.
type Deps struct {
	Member      *membership.Member
	Broker      *messaging.Broker
	Brokers     messaging.Brokers
	Presence    *presence.Service
	System      *actors.System
	Credentials *credentials.Store
	Grants      *access.Grants
	// FetchKeys applies the tenants and the stored settings of another node, if they are newer than this node's.
	FetchKeys func(ctx context.Context, node string) error
	// IsUpgraded is true if this process continues an earlier one, which paused at PausedAt.
	IsUpgraded bool
	PausedAt   time.Time
	// IsSettled reports whether the linked regions have had time to fetch the blocked users. It may be nil.
	IsSettled func() bool

	// The registry documents these functions.
	Journal  func() *journal.Journal
	HomeOf   func(channel string) string
	Rule     func(tenant, channel string) (config.ChannelRule, bool)
	Recount  func(tenant, channel string)
	NATS     func() *api.NATS
	Webhooks func(context.Context) (*api.Webhooks, error)
	// DescribeLinks adds the node's connections for the console's topology view.
	DescribeLinks func(*clusterv1.LinksAnswer)
}

// Directory responds to the requests of all nodes for this node's sessions.
type Directory struct {
	env      component.Env
	deps     Deps
	access   *access.Lists
	registry *registry.Registry
	tracer   *registry.TracePublisher
	traffic  traffic.History // for the console's charts
	absence  *absence.Watch
}

var (
	_ component.Runner          = (*Directory)(nil)
	_ component.PeerListener    = (*Directory)(nil)
	_ component.AdminExtender   = (*Directory)(nil)
	_ component.TroubleReporter = (*Directory)(nil)
)

// New creates the session registry and the access lists. The caller must load the lists.
func New(env component.Env, deps Deps) *Directory {
	dr, f := &Directory{env: env, deps: deps}, deps.Broker.Fabric()
	dr.absence = f.Absence()
	dr.access = access.New(access.Deps{
		Node:           env.Node,
		DataDir:        env.Config().Node.DataDir,
		System:         deps.System,
		Grants:         deps.Grants,
		Logger:         env.Log,
		ClearDecisions: dr.clearCachedDecisions,
		BlockCutoff:    deps.Credentials.BlockCutoff,
		IsSettled:      deps.IsSettled,
		IsCurrent:      dr.absence.IsCurrent,
		IsServing:      dr.absence.Serves,
		BehindSince:    dr.absence.BehindSince,
		IsDiskStalled:  deps.Broker.Fabric().IsSuspended,
	})
	if deps.IsUpgraded {
		// Nothing is in progress yet; the adoption of the connections opens the gate.
		_ = dr.access.Gate.Close(env.Life.Killed())
		dr.absence.EnableUpgraded(ring.ExemptUntil(deps.PausedAt))
	} else {
		dr.absence.Enable()
	}
	dr.tracer = registry.NewTracePublisher(env.Node, deps.System.SetLiveTraces, registry.NewTraceSender(f))
	dr.registry = registry.New(registry.Deps{
		Node:           env.Node,
		View:           deps.Member.View,
		System:         deps.System,
		Fabric:         f,
		Broker:         deps.Brokers.Channels,
		States:         deps.Brokers.States,
		HomeOf:         deps.HomeOf,
		Presence:       deps.Presence,
		Journal:        deps.Journal,
		ClearDecisions: dr.clearCachedDecisions,
		Access:         dr.access,
		Hears:          dr.absence.Hears,
		Recount:        deps.Recount,
		Overview: registry.Overview{
			Steps:    dr.traffic.Steps,
			Links:    dr.describeLinks,
			NATS:     deps.NATS,
			Webhooks: deps.Webhooks,
			Tracer:   dr.tracer,
			IsSilent: deps.Broker.Fabric().IsSilent,
		},
		Rule: deps.Rule,
		Subject: func(tenant, channel string) string {
			rule, _ := deps.Rule(tenant, channel)
			return env.Config().SubjectFor(rule, tenant, channel)
		},
		HasHooks: func() bool { return env.Config().Hooks.URL != "" || len(env.Config().PathHookURLs()) > 0 },
	})
	f.SetPurgeConfirmation(dr.registry.ConfirmPurge)
	return dr
}

// Registry returns the session registry.
func (dr *Directory) Registry() *registry.Registry { return dr.registry }

// Access returns the access lists.
func (dr *Directory) Access() *access.Lists { return dr.access }

// Cluster returns the interface to the sessions for the application API.
func (dr *Directory) Cluster() Cluster { return Cluster{dr} }

// SyncAccess fetches the access lists of another node.
func (dr *Directory) SyncAccess(ctx context.Context) { dr.access.Sync(ctx, dr.registry) }

// Run implements component.Runner.
func (dr *Directory) Run(ctx context.Context) {
	component.RunAll(ctx, dr.registry.Run, dr.tracer.Run, dr.catchUpLoop, dr.absenceLoop,
		func(ctx context.Context) { dr.access.Run(ctx, dr.registry) },
		func(ctx context.Context) { dr.registry.KeepTraffic(ctx, dr.deps.Member.IsVoter) },
		func(ctx context.Context) { dr.traffic.Run(ctx, dr.readTotals) })
}

// ListenToPeers implements component.PeerListener.
func (dr *Directory) ListenToPeers() (stop func(), err error) { return dr.registry.Listen() }

// ExtendAdmin implements component.AdminExtender.
func (dr *Directory) ExtendAdmin(d *admin.Deps) {
	r := dr.registry
	d.Home, d.Sessions, d.Channels, d.Overview, d.Messages, d.Tracer = r.NodeOf, r, r, r, r, r
	d.Retired = r
}

// Troubles implements component.TroubleReporter.
func (dr *Directory) Troubles(now time.Time) []*clusterv1.Trouble {
	if g := dr.deps.Grants; g != nil {
		if text := g.DescribeLockouts(now); text != "" {
			return []*clusterv1.Trouble{{What: text, Runbook: "a-token-demand-locks-a-user-out"}}
		}
	}
	return nil
}

// clearCachedDecisions discards the cached approvals for a user or an anonymous session, so that the next
// request goes to the backend for approval.
func (dr *Directory) clearCachedDecisions(tenant, user, session string) {
	dr.deps.Credentials.Invalidate(tenant, user, session)
	dr.deps.System.InvalidateApprovals(tenant, user, session)
}

func (dr *Directory) describeLinks() *clusterv1.LinksAnswer {
	if !dr.env.Life.HasStarted() {
		return &clusterv1.LinksAnswer{Trouble: "the node is starting"}
	}
	a := new(clusterv1.LinksAnswer)
	dr.deps.DescribeLinks(a)
	return a
}

// readTotals reads this node's counters for the console's charts.
func (dr *Directory) readTotals() traffic.Totals {
	t := dr.env.Metrics.Totals()
	t.Connections, t.NATSMessages = uint64(dr.deps.System.Conns()), dr.deps.Broker.Fabric().Stats().MessagesIn
	return t
}
