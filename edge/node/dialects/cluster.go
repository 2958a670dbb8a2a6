package dialects

import (
	"context"
	"fmt"
	"slices"

	"hawser/cluster/membership"
	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/module"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
)

// cluster implements module.Cluster.
type cluster struct{ owner *Protocols }

// Sessions implements module.Cluster.
func (c cluster) Sessions() module.Sessions { return c.owner.deps.Sessions }

// SendWebhook implements module.Cluster.
func (c cluster) SendWebhook(receiver string, e webhook.Direct) {
	c.owner.deps.Webhooks.Send(receiver, e)
}

// Users implements module.Cluster.
func (c cluster) Users(ctx context.Context, tenant, channel string) ([]string, error) {
	return c.owner.deps.Presence.UserIDs(ctx, tenant, channel)
}

// Connections implements module.Cluster.
func (c cluster) Connections(ctx context.Context, tenant string) (int, error) {
	return c.owner.deps.Registry.TenantConnections(ctx, tenant)
}

// KickMembers implements module.Cluster.
func (c cluster) KickMembers(ctx context.Context, tenant, user string) error {
	_, err := c.owner.deps.Sessions.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, KickMembers: true})
	return err
}

// Count implements module.Cluster.
func (c cluster) Count(ctx context.Context, tenant string, channels []string, changed int) (map[string]int, error) {
	return c.owner.deps.Registry.Subscribers(ctx, tenant, channels, changed)
}

// Nodes implements module.Cluster.
func (c cluster) Nodes() string {
	var text []byte
	for _, record := range c.owner.deps.Member.View().State.GetNodes() {
		if !membership.HasGone(record) {
			text = fmt.Appendf(text, "%s/%d ", record.GetId(), record.GetIncarnation())
		}
	}
	return string(text)
}

// EachLocalChannel implements module.Cluster.
func (c cluster) EachLocalChannel(f func(tenant, channel string)) {
	c.owner.deps.System.EachBrokerSubscription(f)
}

// Reauthenticate implements module.Cluster.
func (c cluster) Reauthenticate(tenants map[string]bool, protocols ...codec.Protocol) {
	if system := c.owner.deps.System; system != nil { // tenants can change before Attach
		system.CloseSelected(cause.TokenExpired, func(tenant string, protocol codec.Protocol) bool {
			return tenants[tenant] && slices.Contains(protocols, protocol)
		})
	}
}

// Broadcast implements module.Cluster.
func (c cluster) Broadcast(tenant, channel string, p codec.Protocol, payload []byte) {
	c.owner.deps.System.Broadcast(tenant, channel, p, payload)
}
