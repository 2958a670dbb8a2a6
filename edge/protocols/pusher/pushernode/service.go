package pushernode

import (
	"context"
	"slices"
	"strings"

	"hawser/edge/backend/api"
	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/edge/protocols/pusher/pusherapi"
	"hawser/edge/protocols/pusher/pushercount"
	"hawser/edge/protocols/pusher/pusherhook"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

var (
	_ module.Section       = (*Section)(nil)
	_ module.RuleSource    = (*Section)(nil)
	_ module.WebhookSource = (*Section)(nil)
	_ module.KeySource     = (*Section)(nil)
)

type stats struct {
	// Number of subscription changes that were not reported to Pusher clients with a subscription_count event, because
	// too many channels were waiting to be counted.
	Skipped uint64 `metric:"hawser_edge_subscription_counts_skipped_total"`
}

// Open implements module.Section.
func (s *Section) Open(h module.Host) (module.Service, error) {
	c := newCatalog(h)
	commit, err := c.stage(s, h.Rules)
	if err != nil {
		return module.Service{}, err
	}
	commit()
	apps, nodes := &c.served, cluster{h.Cluster}
	counts := pushercount.New(apps, nodes)
	return module.Service{
		Endpoint: pusher.New(apps, observer{h.Cluster.SendWebhook, c}),
		Gateway: func(current module.Section) api.Gateway {
			return &pusherapi.Gateway{Apps: apps, Cluster: nodes, CacheAge: current.(*Section).CacheAge}
		},
		APIMethods:         pusherapi.Methods(),
		Stage:              c.stage,
		Tenants:            c,
		Run:                counts.Run,
		SubscribersChanged: counts.Changed,
		Recount:            counts.Recount,
		Stats:              func() any { return stats{counts.Skipped()} },
	}, nil
}

// observer sends the webhook events, and tells the operator about cache channels without storage.
type observer struct {
	pusherhook.Observer
	catalog *catalog
}

// CacheMiss implements pusher.Observer.
func (o observer) CacheMiss(app *pusher.App, channel string) {
	o.Observer.CacheMiss(app, channel)
	c := o.catalog.configured.Load()
	if !slices.ContainsFunc(c.uncached, func(prefix string) bool { return strings.HasPrefix(channel, prefix) }) {
		return
	}
	if r, _ := channelrule.Find(c.rules, app.Tenant, channel); !r.IsHistory() {
		o.catalog.host.Log.Warn(`a Pusher cache channel stores no events; add a channel rule with "class: history" for it, or set pusher.cache_age to 0s`,
			"tenant", app.Tenant, "channel", channel)
	}
}

// cluster gives the HTTP API and the subscription counter access to all nodes.
type cluster struct{ module.Cluster }

// Subscribers implements pusherapi.Cluster.
func (c cluster) Subscribers(ctx context.Context, tenant string, channels []string) (map[string]int, error) {
	return c.Count(ctx, tenant, channels, 0)
}

// Send implements pushercount.Cluster.
func (c cluster) Send(tenant, channel string, payload []byte) {
	c.Broadcast(tenant, channel, codec.Pusher, payload)
}
