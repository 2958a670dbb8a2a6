package registry

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxBusiest is the maximum number of channels in one response.
const maxBusiest = 200

// handleBusiest returns the busiest channels on this node.
func (r *Registry) handleBusiest(ask *clusterv1.BusiestAsk) *clusterv1.BusiestAnswer {
	limit := int(ask.GetLimit())
	if limit < 1 || limit > maxBusiest {
		limit = maxBusiest
	}
	answer := new(clusterv1.BusiestAnswer)
	for _, c := range r.System.Busiest(ask.GetTenant(), limit) {
		answer.Channels = append(answer.Channels, &clusterv1.BusyChannel{Tenant: c.Tenant, Channel: c.Channel, Subscribers: uint64(c.Subscribers), Pace: c.Rate})
	}
	for _, c := range r.System.Unheard(ask.GetTenant(), limit) {
		answer.Unheard = append(answer.Unheard, &clusterv1.UnheardChannel{Tenant: c.Tenant, Channel: c.Channel, TimeMs: c.Time.UnixMilli()})
	}
	return answer
}

// Busiest implements admin.Overview. It requests more channels from each node than it
// returns. A channel can rank high across the cluster without ranking high on any one node.
func (r *Registry) Busiest(ctx context.Context, tenant string, limit int) (*api.Channels, error) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), busiestCall, &clusterv1.BusiestAsk{Tenant: tenant})
	type key struct{ tenant, channel string }
	all := map[key]api.BusyChannel{}
	for _, a := range answers {
		for _, c := range a.GetChannels() {
			k := key{c.GetTenant(), c.GetChannel()}
			one := all[k]
			// Take the highest rate rather than the sum, because every node with a
			// subscriber receives the same publications.
			all[k] = api.BusyChannel{Tenant: k.tenant, Channel: k.channel, Subscribers: one.Subscribers + c.GetSubscribers(), PerSecond: max(one.PerSecond, c.GetPace())}
		}
	}
	found := slices.SortedFunc(maps.Values(all), func(a, b api.BusyChannel) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), cmp.Compare(b.Subscribers, a.Subscribers), cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Channel, b.Channel))
	})
	return &api.Channels{Channels: append([]api.BusyChannel{}, found[:min(len(found), limit)]...), Unheard: r.findUnheard(ctx, answers, limit), Unanswered: unanswered}, nil
}
