package node

import (
	"context"
	"fmt"

	"hawser/cluster/membership"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/config"
	"hawser/edge/protocols/pusher"
	"hawser/edge/protocols/pusher/pusherapi"
	"hawser/edge/protocols/pusher/pushercount"
	"hawser/edge/protocols/pusher/pusherhook"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
)

// openPusher loads the Pusher apps and creates the counter of their subscriptions.
func (n *Node) openPusher(c config.Config) error {
	n.pusherCounts = pushercount.New(&n.pusherApps, pusherCluster{n})
	apps, err := c.PusherApps()
	if err == nil {
		n.pusherApps.Set(apps)
	}
	return err
}

// newPusherGateway returns the HTTP API of the Pusher apps.
func (n *Node) newPusherGateway(c config.Config) appapi.Gateway {
	return &pusherapi.Gateway{Apps: &n.pusherApps, Cluster: pusherCluster{n}, CacheAge: c.Pusher.CacheAge}
}

// pusherObserver returns the observer that passes client events and cache misses to webhooks.
func (n *Node) pusherObserver() pusher.Observer {
	return pusherhook.Observer(func(receiver string, e webhook.Direct) {
		if n.webhooks != nil {
			n.webhooks.Send(receiver, e)
		}
	})
}

// pusherCluster gives the Pusher HTTP API and the subscription counter access to all nodes.
type pusherCluster struct{ node *Node }

// Subscribers implements pusherapi.Cluster.
func (c pusherCluster) Subscribers(ctx context.Context, tenant string, channels []string) (map[string]int, error) {
	return c.Count(ctx, tenant, channels, 0)
}

// Users implements pusherapi.Cluster.
func (c pusherCluster) Users(ctx context.Context, tenant, channel string) ([]string, error) {
	return c.node.presence.UserIDs(ctx, tenant, channel)
}

// Connections implements pusherapi.Cluster.
func (c pusherCluster) Connections(ctx context.Context, tenant string) (int, error) {
	return c.node.registry.TenantConnections(ctx, tenant)
}

// KickMembers implements pusherapi.Cluster.
func (c pusherCluster) KickMembers(ctx context.Context, tenant, user string) error {
	_, err := c.node.sessionCluster().Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, KickMembers: true})
	return err
}

// Count implements pushercount.Cluster.
func (c pusherCluster) Count(ctx context.Context, tenant string, channels []string, changed int) (map[string]int, error) {
	return c.node.registry.Subscribers(ctx, tenant, channels, changed)
}

// Nodes implements pushercount.Cluster.
func (c pusherCluster) Nodes() string {
	var text []byte
	for _, record := range c.node.member.View().State.GetNodes() {
		if !membership.HasGone(record) {
			text = fmt.Appendf(text, "%s/%d ", record.GetId(), record.GetIncarnation())
		}
	}
	return string(text)
}

// LocalChannels implements pushercount.Cluster.
func (c pusherCluster) LocalChannels(tenant string, limit int) (channels []string) {
	found, _ := c.node.system.Channels(tenant, ">", "", limit)
	for _, one := range found {
		channels = append(channels, one.Channel)
	}
	return channels
}

// Send implements pushercount.Cluster.
func (c pusherCluster) Send(tenant, channel string, payload []byte) {
	c.node.system.Broadcast(tenant, channel, codec.Pusher, payload)
}
