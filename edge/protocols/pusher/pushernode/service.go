package pushernode

import (
	"context"

	"hawser/edge/backend/api"
	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/edge/protocols/pusher/pusherapi"
	"hawser/edge/protocols/pusher/pushercount"
	"hawser/edge/protocols/pusher/pusherhook"
	"hawser/proto/codec"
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
	initial, err := s.ReadApps()
	if err != nil {
		return module.Service{}, err
	}
	apps, nodes := new(pusher.Apps), cluster{h.Cluster}
	apps.Set(initial)
	counts := pushercount.New(apps, nodes)
	return module.Service{
		Endpoint: pusher.New(apps, pusherhook.Observer(h.Cluster.SendWebhook)),
		Gateway: func(current module.Section) api.Gateway {
			return &pusherapi.Gateway{Apps: apps, Cluster: nodes, CacheAge: current.(*Section).CacheAge}
		},
		APIMethods: pusherapi.Methods(),
		Stage: func(next module.Section) (commit func(), err error) {
			read, err := next.(*Section).ReadApps()
			return func() { apps.Set(read) }, err
		},
		Run:                counts.Run,
		SubscribersChanged: counts.Changed,
		Recount:            counts.Recount,
		Stats:              func() any { return stats{counts.Skipped()} },
	}, nil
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
