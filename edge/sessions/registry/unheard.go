package registry

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxUnheardTenants limits the tenants in a list of unheard channels, because each can cost a request
// to every node.
const maxUnheardTenants = 8

// findUnheard returns the newest of the channels that the nodes report as unheard, without those that
// have a subscriber on any node that has responded.
func (r *Registry) findUnheard(ctx context.Context, answers map[string]*clusterv1.BusiestAnswer, limit int) (found []api.UnheardChannel) {
	type key struct{ tenant, channel string }
	var reports []*clusterv1.UnheardChannel
	var truncated []string // the nodes that have not listed all of their channels with subscribers
	skip := map[key]bool{}
	for _, node := range slices.Sorted(maps.Keys(answers)) {
		a := answers[node]
		reports = append(reports, a.GetUnheard()...)
		for _, c := range a.GetChannels() {
			skip[key{c.GetTenant(), c.GetChannel()}] = true
		}
		if len(a.GetChannels()) == maxBusiest {
			truncated = append(truncated, node)
		}
	}
	slices.SortStableFunc(reports, func(a, b *clusterv1.UnheardChannel) int { return cmp.Compare(b.GetTimeMs(), a.GetTimeMs()) })
	byTenant := map[string][]string{}
	for _, c := range reports {
		k := key{c.GetTenant(), c.GetChannel()}
		if !skip[k] && len(found) < maxBusiest && (byTenant[k.tenant] != nil || len(byTenant) < maxUnheardTenants) {
			skip[k], byTenant[k.tenant] = true, append(byTenant[k.tenant], k.channel)
			found = append(found, api.UnheardChannel{Tenant: k.tenant, Channel: k.channel, LastTime: time.UnixMilli(c.GetTimeMs()).UTC()})
		}
	}
	found = r.removeSubscribed(ctx, truncated, byTenant, found)
	return found[:min(len(found), limit)]
}

// removeSubscribed removes the channels that may have subscribers on the given nodes.
func (r *Registry) removeSubscribed(ctx context.Context, nodes []string, byTenant map[string][]string, found []api.UnheardChannel) []api.UnheardChannel {
	var mu sync.Mutex
	var requests sync.WaitGroup
	for tenant, channels := range byTenant {
		requests.Go(func() {
			answers, unanswered := requestAll(ctx, r, nodes, subscribersCall, &clusterv1.SubscribersAsk{Tenant: tenant, Node: r.Node, Channels: channels})
			subscribed := map[string]bool{}
			for _, a := range answers {
				for _, c := range a.GetChannels() {
					subscribed[c.GetChannel()] = true
				}
			}
			mu.Lock()
			defer mu.Unlock()
			found = slices.DeleteFunc(found, func(c api.UnheardChannel) bool {
				return c.Tenant == tenant && (subscribed[c.Channel] || len(unanswered) > 0)
			})
		})
	}
	requests.Wait()
	return found
}
