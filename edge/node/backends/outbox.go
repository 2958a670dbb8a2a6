package backends

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/membership"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/optional/pgoutbox"
	"hawser/edge/sessions/credentials"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// OutboxDeps holds the dependencies of Outbox.
type OutboxDeps struct {
	API         *appapi.Server
	Member      *membership.Member
	Channels    pgoutbox.Channels
	States      appapi.States
	Credentials *credentials.Store
	Ready       func() error
}

// Outbox runs the commands in a PostgreSQL table while outbox.url is set.
type Outbox struct {
	worker  *pgoutbox.Worker
	running sync.WaitGroup

	mu      sync.Mutex // guards the remaining fields
	config  config.Outbox
	serving context.Context    // nil unless the component has been started
	cancel  context.CancelFunc // stops the worker
}

var (
	_ component.Reloader        = (*Outbox)(nil)
	_ component.AdminExtender   = (*Outbox)(nil)
	_ component.TroubleReporter = (*Outbox)(nil)
)

// NewOutbox returns a component that does not use the database until it is started.
func NewOutbox(env component.Env, deps OutboxDeps) *Outbox {
	cfg := env.Config()
	ob := &Outbox{config: cfg.Outbox, cancel: func() {}, worker: pgoutbox.New(pgoutbox.Deps{
		Cluster:   path.Join(cfg.Cluster.Name, cfg.Region.Name),
		ClusterID: deps.Member.ClusterID,
		Node:      env.Node,
		IsMember:  func(node string) bool { return deps.Member.View().Node(node) != nil },
		Execute:   deps.API.Execute,
		Channels:  deps.Channels,
		States:    deps.States,
		IsReady:   func() bool { return deps.Ready() == nil && !env.IsCatchingUp() && !deps.API.IsPaused() },
		IsRemoved: func(tenant string) bool { return deps.Credentials.Refusal(tenant) == cause.TenantRemoved },
		Log:       env.Conditions.With("node", env.Node),
	})}
	ob.worker.SetRules(streamRules(cfg))
	metrics.Register(env.Registry, ob.worker.Stats)
	return ob
}

// streamRules returns the rules that assign the channels to streams, in this region or in their home.
func streamRules(cfg config.Config) (rules []config.ChannelRule) {
	written := cfg.Rules()
	for _, class := range cfg.Streams() {
		i := slices.IndexFunc(written, func(r config.ChannelRule) bool { return r.Pattern == class.Pattern })
		if i >= 0 {
			class.StateAge = written[i].StateAge // a class with a home in another region has no retention
		}
		rules = append(rules, class.Rule)
	}
	return rules
}

// Start implements component.Start.
func (ob *Outbox) Start(ctx context.Context) (stop func(), err error) {
	ob.mu.Lock()
	defer ob.mu.Unlock()
	ob.serving = ctx
	ob.restartWorker()
	return func() {
		ob.mu.Lock()
		defer ob.mu.Unlock()
		ob.serving = nil
		ob.restartWorker()
	}, nil
}

// Reload implements component.Reloader. When it returns, no further row runs with the old settings.
func (ob *Outbox) Reload(next config.Config) error {
	ob.mu.Lock()
	defer ob.mu.Unlock()
	ob.worker.SetRules(streamRules(next))
	if next.Outbox.URL != ob.config.URL || !slices.Equal(next.Outbox.Tenants, ob.config.Tenants) {
		ob.config = next.Outbox
		ob.restartWorker()
	}
	return nil
}

// restartWorker stops the worker, and starts it again if it is needed. The caller must hold mu.
func (ob *Outbox) restartWorker() {
	ob.cancel()
	ob.running.Wait()
	if ob.serving == nil || ob.config.URL == "" {
		return
	}
	ctx, cancel := context.WithCancel(ob.serving)
	ob.cancel = cancel
	cfg := pgoutbox.Config{URL: string(ob.config.URL), Tenants: ob.config.Tenants}
	ob.running.Go(func() { ob.worker.Run(ctx, cfg) })
}

// ExtendAdmin implements component.AdminExtender.
func (ob *Outbox) ExtendAdmin(d *admin.Deps) { d.TakeOverOutbox = ob.takeOver }

func (ob *Outbox) takeOver(ctx context.Context, force bool) (*api.OutboxOwner, error) {
	ob.mu.Lock()
	url := string(ob.config.URL)
	ob.mu.Unlock()
	if url == "" {
		return nil, api.Errorf(api.ReasonConflict, "outbox.url is not set on this node")
	}
	owner, former, err := ob.worker.TakeOver(ctx, url, force)
	switch {
	case errors.Is(err, pgoutbox.ErrInUse):
		return nil, api.Errorf(api.ReasonConflict,
			`%v; stop that cluster first, or confirm with "force" that it should lose the outbox`, err)
	case err != nil:
		return nil, api.Errorf(api.ReasonUnavailable, "cannot take over the outbox: %v", err)
	}
	return &api.OutboxOwner{Owner: owner, Former: former}, nil
}

// Troubles implements component.TroubleReporter.
func (ob *Outbox) Troubles(time.Time) (all []*clusterv1.Trouble) {
	for _, text := range ob.worker.Problems() {
		all = append(all, &clusterv1.Trouble{What: text, Runbook: "the-postgresql-outbox-lags-or-fails"})
	}
	return all
}
