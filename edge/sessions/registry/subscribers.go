package registry

import (
	"context"

	clusterv1 "hawser/proto/cluster/v1"
)

// handleSubscribers returns those of the requested channels that have subscribers on this node.
func (r *Registry) handleSubscribers(ask *clusterv1.SubscribersAsk) *clusterv1.ChannelsAnswer {
	answer := &clusterv1.ChannelsAnswer{}
	if len(ask.GetChannels()) == 0 {
		answer.Connections = new(uint64(r.System.TenantConns(ask.GetTenant())))
	}
	for i, channel := range ask.GetChannels() {
		n, _ := r.System.Listeners(ask.GetTenant(), channel)
		if n == 0 {
			continue
		}
		answer.Channels = append(answer.Channels, &clusterv1.ChannelsAnswer_Channel{
			Channel:     channel,
			Subscribers: uint32(n),
		})
		if i < int(ask.GetChanged()) && ask.GetNode() != r.Node && r.Recount != nil {
			r.Recount(ask.GetTenant(), channel)
		}
	}
	return answer
}

// Subscribers returns the number of connections on all nodes that are subscribed to each channel.
// The other nodes call Deps.Recount for the first "changed" channels.
func (r *Registry) Subscribers(
	ctx context.Context,
	tenant string,
	channels []string,
	changed int,
) (map[string]int, error) {
	ask, counts := &clusterv1.SubscribersAsk{Tenant: tenant, Node: r.Node}, make(map[string]int, len(channels))
	for i, channel := range channels {
		if _, repeated := counts[channel]; repeated {
			continue
		}
		counts[channel], ask.Channels = 0, append(ask.Channels, channel)
		if i < changed {
			ask.Changed++
		}
	}
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), subscribersCall, ask)
	if err := r.CheckResponses(unanswered); err != nil {
		return nil, err
	}
	for _, a := range answers {
		for _, c := range a.GetChannels() {
			counts[c.GetChannel()] += int(c.GetSubscribers())
		}
	}
	return counts, nil
}

// TenantConnections returns the number of a tenant's connections on all nodes.
func (r *Registry) TenantConnections(ctx context.Context, tenant string) (n int, err error) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), subscribersCall, &clusterv1.SubscribersAsk{
		Tenant: tenant,
		Node:   r.Node,
	})
	for _, a := range answers {
		n += int(a.GetConnections())
	}
	return n, r.CheckResponses(unanswered)
}
