package dialects

import (
	"context"
	"sync"
	"sync/atomic"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/cluster/tenants"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/directory"
	"hawser/edge/node/webhooks"
	"hawser/edge/observe/metrics"
	"hawser/edge/protocols"
	"hawser/edge/protocols/module"
	"hawser/edge/sessions/registry"
)

// Deps holds the components that the protocols use once the node runs.
type Deps struct {
	Member   *membership.Member
	Presence *presence.Service
	System   *actors.System
	Registry *registry.Registry
	Sessions directory.Sessions
	Webhooks *webhooks.Webhooks
}

// Protocols holds the endpoints and the backend APIs of all protocols. An endpoint exists even while
// its protocol is turned off.
type Protocols struct {
	env        component.Env
	registered *tenants.Registry
	deps       Deps                   // set by Attach
	services   []module.Service       // set by Open, in the order of Config.Protocols
	ofTenants  []module.TenantService // set by Open

	rules atomic.Pointer[[]config.ChannelRule] // the rules that were applied last

	mu        sync.Mutex      // serializes the changes of the configuration and of the tenants
	followers []*follower     // guarded by mu
	withLogin map[string]bool // guarded by mu; the tenants that authenticate their own clients; replaced, never modified
}

var (
	_ component.Runner          = (*Protocols)(nil)
	_ component.Stager          = (*Protocols)(nil)
	_ component.TroubleReporter = (*Protocols)(nil)
)

// New must be called before the store of the tenants' credentials watches the registry, and Open
// afterward. The rules that a tenant implies then apply before any of its clients is admitted, and
// a protocol admits clients only when the tenant's other settings apply. The registry must be empty.
func New(env component.Env, registered *tenants.Registry) *Protocols {
	ps := &Protocols{env: env, registered: registered}
	ps.watchLogins()
	ps.watchTenants(module.TenantService.Protect)
	return ps
}

// Open creates the service of each protocol that has a section in the configuration.
func (ps *Protocols) Open(verifier *auth.Verifier, isLoading func() bool) error {
	env, cfg := ps.env, ps.env.Config()
	for _, section := range cfg.Protocols() {
		s, err := section.Open(module.Host{
			Version:      env.Version,
			Verifier:     verifier,
			Cluster:      cluster{ps},
			Rules:        cfg.Rules(),
			Log:          env.Conditions.Slog(),
			IsLoading:    func() bool { return isLoading() || env.IsCatchingUp() },
			IsCatchingUp: env.IsCatchingUp,

			HookRecorder:     env.Metrics,
			NewProxyReporter: ps.newProxyReporter,
		})
		if err != nil {
			return err
		}
		if s.Tenants != nil {
			ps.ofTenants = append(ps.ofTenants, s.Tenants)
		}
		env.Metrics.AddAPIMethods(s.APIMethods)
		if s.Stats != nil {
			metrics.Register(env.Registry, s.Stats)
		}
		ps.services = append(ps.services, s)
	}
	ps.watchTenants(module.TenantService.Apply)
	return nil
}

// Attach connects the protocols to the components that are opened after them.
func (ps *Protocols) Attach(deps Deps) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.deps = deps
	deps.System.ObserveSubscribers(func(tenant, channel string) {
		for i := range ps.services {
			if changed := ps.services[i].SubscribersChanged; changed != nil {
				changed(tenant, channel)
			}
		}
	})
}

// Recount implements registry.Deps.Recount.
func (ps *Protocols) Recount(tenant, channel string) {
	for _, s := range ps.services {
		if s.Recount != nil {
			s.Recount(tenant, channel)
		}
	}
}

// Endpoints returns the endpoints for the client port.
func (ps *Protocols) Endpoints() (all []protocols.Endpoint) {
	for _, s := range ps.services {
		all = append(all, s.Endpoint)
	}
	return all
}

// Dialects returns the dialects of all endpoints.
func (ps *Protocols) Dialects() (all []ports.Dialect) {
	for _, s := range ps.services {
		all = append(all, s.Endpoint.Dialects()...)
	}
	return all
}

// Gateways returns the HTTP APIs that c enables.
func (ps *Protocols) Gateways(c config.Config) (all []appapi.Gateway) {
	for i, section := range c.Protocols() {
		if g := ps.services[i].Gateway(section); g != nil {
			all = append(all, g)
		}
	}
	return all
}

// Run implements component.Runner.
func (ps *Protocols) Run(ctx context.Context) {
	var loops []func(context.Context)
	for _, s := range ps.services {
		if s.Run != nil {
			loops = append(loops, s.Run)
		}
	}
	component.RunAll(ctx, loops...)
}

// Stage implements component.Stager, because credentials must not outlive the rules that they imply.
func (ps *Protocols) Stage(next config.Config) (component.Change, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var commits []func()
	for i, section := range next.Protocols() {
		if stage := ps.services[i].Stage; stage != nil {
			commit, err := stage(section, next.Rules())
			if err != nil {
				return component.Change{}, err
			}
			commits = append(commits, commit)
		}
	}
	commitAll := func() error {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		for _, commit := range commits {
			commit()
		}
		return nil
	}
	return component.Change{Commit: commitAll}, nil
}
