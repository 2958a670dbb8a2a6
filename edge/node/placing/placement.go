package placing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/membership"
	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/messaging"
	"hawser/edge/sessions/access"
	"hawser/edge/sessions/credentials"
	"hawser/edge/sessions/evacuate"
	"hawser/edge/sessions/place"
	"hawser/edge/transport"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps holds the dependencies of a Placement. The components that the functions return are opened
// later, and the functions are not called before the node runs.
type Deps struct {
	Web         *http.Client // client for the admin endpoints of other nodes
	Member      *membership.Member
	Leader      *membership.Leader
	Broker      *messaging.Broker
	Tenants     *tenants.Registry
	Credentials *credentials.Store
	// ResumeSecret signs resume tokens if auth.resume_secret is not set.
	ResumeSecret string
	// Started is the time at which this run of the node started.
	Started time.Time

	System func() *actors.System
	Edge   func() *transport.Server
}

// Placement assigns sessions to nodes, issues their resume tokens, and moves clients off this node
// when it cannot serve them.
type Placement struct {
	env       component.Env
	deps      Deps
	tokens    liveTokens
	grants    *access.Grants
	loads     *place.Loads
	placer    *place.Placer
	fence     *place.Fence
	evacuator *evacuate.Evacuator
}

var (
	_ component.Runner          = (*Placement)(nil)
	_ component.Reloader        = (*Placement)(nil)
	_ component.PeerListener    = (*Placement)(nil)
	_ component.TroubleReporter = (*Placement)(nil)
)

// liveTokens issues and verifies resume tokens with the current settings.
type liveTokens struct{ atomic.Pointer[place.Tokens] }

// Issue implements ports.Resumer.
func (t *liveTokens) Issue(s ports.ResumeState) string { return t.Load().Issue(s) }

// Open implements ports.Resumer.
func (t *liveTokens) Open(token string) (ports.ResumeState, error) { return t.Load().Open(token) }

// Open must be called before the actor system is created, because the actors use the placer to
// choose session IDs.
func Open(env component.Env, deps Deps) (*Placement, error) {
	cfg, member := env.Config(), deps.Member
	resumer, err := auth.NewResumer(auth.ResumeConfig{
		Secret:       cmp.Or(cfg.Auth.ResumeSecret.Reveal(), deps.ResumeSecret),
		Registration: deps.Credentials.Registration,
		Region:       cfg.Region.Name,
	}, nil)
	if err != nil {
		return nil, err
	}
	pl := &Placement{env: env, deps: deps}
	pl.tokens.Store(&place.Tokens{
		Resumer: resumer,
		Window:  cfg.Auth.ResumeWindow,
		Self:    env.Node,
		View:    member.View,
		Started: deps.Started,
	})
	pl.grants = access.NewGrants(resumer, cfg.Auth.ResumeWindow, cfg.Node.DataDir)
	pl.loads = place.NewLoads(env.Node, func() int { return 0 })
	pl.loads.Lateness = env.Lateness
	pl.loads.Pools = place.Pools{Tenants: deps.Tenants.Current}
	pl.placer = &place.Placer{
		Self:      env.Node,
		View:      member.View,
		Loads:     pl.loads,
		Open:      pl.tokens.Open,
		IsRemoved: member.IsRemoved,
		Redirects: cfg.Cluster.Placement == transport.PlaceRedirect,
	}
	pl.fence = &place.Fence{
		Node:    env.Node,
		Fabric:  deps.Broker.Fabric(),
		View:    member.View,
		Log:     env.Conditions,
		Context: env.Life.Killed(),
		Pending: env.Life.Goroutines(),
	}
	pl.evacuator = pl.newEvacuator()
	return pl, nil
}

// Placer returns the placer for new connections.
func (pl *Placement) Placer() *place.Placer { return pl.placer }

// Fence returns the fence that closes a resumed session's old connection in this cluster.
func (pl *Placement) Fence() *place.Fence { return pl.fence }

// Evacuator returns the component that moves clients off this node when it cannot serve them.
func (pl *Placement) Evacuator() *evacuate.Evacuator { return pl.evacuator }

// Resumer returns the issuer of resume tokens.
func (pl *Placement) Resumer() ports.Resumer { return pl.grants.Guard(&pl.tokens) }

// Grants returns the store of the grants in resume tokens.
func (pl *Placement) Grants() *access.Grants { return pl.grants }

// StoreLoads stores the leader's load report.
func (pl *Placement) StoreLoads(loads *clusterv1.Loads) { pl.loads.Update(loads) }

// IsOverloadShared reports whether many nodes were late at the time of the leader's last report.
func (pl *Placement) IsOverloadShared() bool { return pl.loads.IsOverloadShared() }

// Run implements component.Runner.
func (pl *Placement) Run(ctx context.Context) { pl.evacuator.Run(ctx) }

// Reload implements component.Reloader.
func (pl *Placement) Reload(next config.Config) error {
	t := *pl.tokens.Load()
	t.Window, t.Longest = next.Auth.ResumeWindow, max(t.Longest, t.Window)
	pl.tokens.Store(&t)
	pl.grants.SetWindow(t.Window)
	t.Resumer.Rotate(cmp.Or(next.Auth.ResumeSecret.Reveal(), pl.deps.ResumeSecret))
	t.Resumer.Forget(next.IsRevoked)
	return nil
}

// ListenToPeers implements component.PeerListener.
func (pl *Placement) ListenToPeers() (stop func(), err error) {
	return pl.fence.Listen(pl.deps.System())
}

// Troubles reports the pools that have tenants but no node to serve them. Only the leader
// reports them, because they concern the whole cluster.
func (pl *Placement) Troubles(time.Time) (all []*clusterv1.Trouble) {
	const maxReported = 5
	if !pl.deps.Leader.IsLocal() {
		return nil
	}
	view, examples := pl.deps.Member.View(), map[string]string{}
	for t := range pl.deps.Tenants.Current().All() {
		if t.Pool == "" || view.PoolAccepts(t.Pool) {
			continue
		}
		if examples[t.Pool] == "" || t.Name < examples[t.Pool] {
			examples[t.Pool] = t.Name
		}
	}
	for _, pool := range slices.Sorted(maps.Keys(examples))[:min(len(examples), maxReported)] {
		all = append(all, &clusterv1.Trouble{
			Runbook: "a-pool-has-no-nodes",
			What: fmt.Sprintf(
				"no node in pool %q accepts sessions, so nodes outside the pool serve its tenants, such as %q",
				pool, examples[pool]),
		})
	}
	return all
}

func (pl *Placement) newEvacuator() *evacuate.Evacuator {
	return evacuate.New(evacuate.Deps{
		Self:                pl.env.Node,
		View:                pl.deps.Member.View,
		Web:                 pl.deps.Web,
		Log:                 pl.env.Log,
		Delivers:            pl.servesClients,
		Recovers:            func() bool { return pl.deps.Broker.Fabric().IsRecovering() && pl.isInGoodStanding() },
		IsLate:              pl.isLate,
		IsOverloadShared:    pl.IsOverloadShared,
		IsStranded:          pl.deps.Broker.Fabric().Role().IsStranded,
		StandsAside:         pl.deps.Broker.Fabric().StandsAside,
		Conns:               func() []*actors.Conn { return pl.deps.System().Snapshot() },
		Within:              func() time.Duration { return pl.env.Config().Cluster.MoveWithin },
		ReleaseApplications: pl.deps.Broker.Fabric().Role().ReleaseApplications,
		RelayHomes:          func() []string { return pl.deps.Edge().RelayHomes() },
		CloseRelays:         func(node string) { pl.deps.Edge().CloseRelays(node) },
		Probe: func(ctx context.Context, node, addr string) error {
			_, _, err := pl.deps.Member.Port.Probe(ctx, node, addr)
			return err
		},
	})
}

// servesClients reports whether this node can use NATS and has not been evicted from the cluster.
func (pl *Placement) servesClients() bool {
	return pl.deps.Broker.Err() == nil && pl.isInGoodStanding()
}

// isLate implements evacuate.Deps.IsLate. An overload does not explain a fault of the disk.
func (pl *Placement) isLate() bool {
	f := pl.deps.Broker.Fabric()
	return f.Role().IsLate() && f.Halted() == nil && !f.IsSuspended()
}

func (pl *Placement) isInGoodStanding() bool {
	return !pl.deps.Member.IsEvicted() && !pl.env.IsCatchingUp()
}
