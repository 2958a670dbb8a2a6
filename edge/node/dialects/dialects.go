package dialects

import (
	"context"
	"fmt"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/directory"
	"hawser/edge/node/webhooks"
	"hawser/edge/observe/metrics"
	"hawser/edge/protocols"
	"hawser/edge/protocols/centrifugo"
	"hawser/edge/protocols/centrifugo/centrifugoapi"
	"hawser/edge/protocols/pusher"
	"hawser/edge/protocols/pusher/pusherapi"
	"hawser/edge/protocols/pusher/pushercount"
	"hawser/edge/protocols/pusher/pusherhook"
	"hawser/edge/sessions/registry"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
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
	deps         Deps // set by Attach
	endpoints    []protocols.Endpoint
	pusherApps   pusher.Apps
	pusherCounts *pushercount.Counter
}

var (
	_ component.Runner = (*Protocols)(nil)
	_ component.Stager = (*Protocols)(nil)
)

// Open creates the endpoints.
func Open(env component.Env, verifier *auth.Verifier) (*Protocols, error) {
	cfg, ps := env.Config(), new(Protocols)
	apps, err := cfg.PusherApps()
	if err != nil {
		return nil, err
	}
	ps.pusherApps.Set(apps)
	ps.pusherCounts = pushercount.New(&ps.pusherApps, pusherCluster{ps})
	metrics.RegisterSkippedCounts(env.Registry, ps.pusherCounts.Skipped)
	observer := pusherhook.Observer(func(receiver string, e webhook.Direct) { ps.deps.Webhooks.Send(receiver, e) })
	ps.endpoints = []protocols.Endpoint{
		pusher.New(&ps.pusherApps, observer),
		centrifugo.NewEndpoint(cfg.Centrifugo.Tenant, env.Version, verifier, cfg.Centrifugo.ForcePushJoinLeave...),
	}
	return ps, nil
}

// Attach connects the protocols to the components that are opened after them.
func (ps *Protocols) Attach(deps Deps) {
	ps.deps = deps
	deps.System.ObserveSubscribers(ps.pusherCounts.Changed)
}

// Endpoints returns the endpoints for the client port.
func (ps *Protocols) Endpoints() []protocols.Endpoint { return ps.endpoints }

// Recount implements registry.Deps.Recount.
func (ps *Protocols) Recount(tenant, channel string) { ps.pusherCounts.Recount(tenant, channel) }

// Gateways returns the HTTP APIs that c enables.
func (ps *Protocols) Gateways(c config.Config) []appapi.Gateway {
	all := []appapi.Gateway{&pusherapi.Gateway{Apps: &ps.pusherApps, Cluster: pusherCluster{ps}, CacheAge: c.Pusher.CacheAge}}
	if cf := c.Centrifugo; cf.Tenant != "" {
		all = append(all, centrifugoapi.New(cf.Tenant, cf.APIKey.Reveal(), ps.deps.Sessions))
	}
	return all
}

// Run implements component.Runner.
func (ps *Protocols) Run(ctx context.Context) { ps.pusherCounts.Run(ctx) }

// Stage implements component.Stager.
func (ps *Protocols) Stage(next config.Config) (component.Change, error) {
	apps, err := next.PusherApps() // an app must not outlive the rules that it implies
	commit := func() error {
		ps.pusherApps.Set(apps)
		return nil
	}
	return component.Change{Commit: commit}, err
}

// Dialects returns the dialects of all endpoints.
func (ps *Protocols) Dialects() (all []ports.Dialect) {
	for _, e := range ps.endpoints {
		all = append(all, e.Dialects()...)
	}
	return all
}

// pusherCluster gives the Pusher HTTP API and the subscription counter access to all nodes.
type pusherCluster struct{ owner *Protocols }

// Subscribers implements pusherapi.Cluster.
func (c pusherCluster) Subscribers(ctx context.Context, tenant string, channels []string) (map[string]int, error) {
	return c.Count(ctx, tenant, channels, 0)
}

// Users implements pusherapi.Cluster.
func (c pusherCluster) Users(ctx context.Context, tenant, channel string) ([]string, error) {
	return c.owner.deps.Presence.UserIDs(ctx, tenant, channel)
}

// Connections implements pusherapi.Cluster.
func (c pusherCluster) Connections(ctx context.Context, tenant string) (int, error) {
	return c.owner.deps.Registry.TenantConnections(ctx, tenant)
}

// KickMembers implements pusherapi.Cluster.
func (c pusherCluster) KickMembers(ctx context.Context, tenant, user string) error {
	_, err := c.owner.deps.Sessions.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, KickMembers: true})
	return err
}

// Count implements pushercount.Cluster.
func (c pusherCluster) Count(ctx context.Context, tenant string, channels []string, changed int) (map[string]int, error) {
	return c.owner.deps.Registry.Subscribers(ctx, tenant, channels, changed)
}

// Nodes implements pushercount.Cluster.
func (c pusherCluster) Nodes() string {
	var text []byte
	for _, record := range c.owner.deps.Member.View().State.GetNodes() {
		if !membership.HasGone(record) {
			text = fmt.Appendf(text, "%s/%d ", record.GetId(), record.GetIncarnation())
		}
	}
	return string(text)
}

// LocalChannels implements pushercount.Cluster.
func (c pusherCluster) LocalChannels(tenant string, limit int) (channels []string) {
	found, _ := c.owner.deps.System.Channels(tenant, ">", "", limit)
	for _, one := range found {
		channels = append(channels, one.Channel)
	}
	return channels
}

// Send implements pushercount.Cluster.
func (c pusherCluster) Send(tenant, channel string, payload []byte) {
	c.owner.deps.System.Broadcast(tenant, channel, codec.Pusher, payload)
}
