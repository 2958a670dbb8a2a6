package webhooks

import (
	"cmp"
	"slices"

	"hawser/cluster/presence"
	"hawser/cluster/tenants"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// watchChannels sets the webhooks that watch channels. The journal records when a
// matching channel becomes occupied or vacant.
func (wh *Webhooks) watchChannels(receivers []webhook.Receiver) {
	watchers := slices.DeleteFunc(slices.Clone(receivers), func(r webhook.Receiver) bool { return len(r.Channels) == 0 })
	if len(watchers) > 0 || wh.deps.Broker.watchers.Load() != nil {
		wh.deps.Broker.watchers.Store(&watchers)
	}
}

// memberChangesPerChannel determines how many joins and leaves of one session are recorded
// per minute without delay. The budget is this number times edge.max_channels.
const memberChangesPerChannel = 4

// watchMembers makes the journal record this node's presence members in the channels for
// which a webhook requests member events.
func (wh *Webhooks) watchMembers(c config.Config, receivers []webhook.Receiver) {
	watchers := slices.DeleteFunc(slices.Clone(receivers), func(r webhook.Receiver) bool { return len(r.MemberChannels()) == 0 })
	if wh.deps.Broker.watchers.Load() == nil { // no webhook has ever watched a channel
		return
	}
	j, grace, budget := wh.deps.Journal, c.Edge.PresenceGrace, memberChangesPerChannel*c.Edge.MaxChannels
	wh.deps.Presence.Observe(func(m presence.Membership) {
		// An end is always passed on, because an earlier configuration may have watched the
		// channel. The journal ignores the end of a member that it has not recorded.
		if !m.Ended && !wh.deps.Credentials.WatchesMembers(m.Tenant, m.Channel) &&
			!slices.ContainsFunc(watchers, func(r webhook.Receiver) bool { return r.Watches(m.Tenant, m.Channel) }) {
			return
		}
		entry := &clusterv1.JournalMember{
			Tenant:     m.Tenant,
			Channel:    m.Channel,
			Session:    m.Session,
			User:       m.User,
			Claims:     []byte(m.Claims),
			Data:       []byte(m.Data),
			Generation: m.Generation,
			Ended:      m.Ended,
			Existing:   m.Existing,
		}
		if !m.Ended || m.Lost {
			entry.GraceMs = grace.Milliseconds()
		}
		j.RecordMember(entry, budget)
	})
}

// recordExisting records the subscriptions and members that began before a webhook
// watched their channels. Otherwise their ends would not be reported, and a user's second
// session would be reported as the first.
func (wh *Webhooks) recordExisting(isWatched func(tenant, channel string) bool) {
	j := wh.deps.Journal
	wh.deps.System.EachBrokerSubscription(func(tenant, channel string) {
		if isWatched(tenant, channel) {
			j.RecordExistingSubscription(tenant, channel)
		}
	})
	wh.deps.Presence.ObserveExisting()
}

// applyTenantWebhooks passes the tenants' own webhooks to the webhook service, and makes the journal
// record the channels that they watch.
func (wh *Webhooks) applyTenantWebhooks(old, next *tenants.Set) {
	watchesMore := make(map[string]bool)
	for before, after := range tenants.Changes(old, next) {
		t := cmp.Or(after, before)
		had := wh.ofTenants[t.Name]
		switch has := wh.deps.Credentials.Webhooks(t.Name); {
		case after != nil && len(has) > 0:
			wh.ofTenants[t.Name] = has
			wh.marks.EnsureStream()
			wh.service.SetTenantReceivers(t.Name, t.Created, has)
			if hasNewPatterns(had, has) {
				watchesMore[t.Name] = true
			}
		case len(had) > 0:
			delete(wh.ofTenants, t.Name)
			wh.service.SetTenantReceivers(t.Name, t.Created, nil)
		}
	}
	watchState := false
	for _, receivers := range wh.ofTenants {
		watchState = watchState || slices.ContainsFunc(receivers, wantsState)
	}
	wh.tenantsWatchState.Store(watchState)
	if len(watchesMore) == 0 {
		return
	}
	wh.mu.Lock()
	defer wh.mu.Unlock()
	wh.deps.Broker.watchers.CompareAndSwap(nil, new([]webhook.Receiver))
	wh.watchMembers(wh.config, *wh.deps.Broker.watchers.Load())
	wh.recordExisting(func(tenant, channel string) bool {
		return watchesMore[tenant] && wh.deps.Credentials.WatchesChannel(tenant, channel)
	})
}

// hasNewPatterns reports whether a webhook in the second list may request channel events or member
// events that the first list does not.
func hasNewPatterns(before, after []webhook.Receiver) bool {
	return slices.ContainsFunc(after, func(w webhook.Receiver) bool {
		return len(w.Channels) > 0 && !slices.ContainsFunc(before, func(old webhook.Receiver) bool {
			return slices.Equal(old.Channels, w.Channels) && slices.Equal(old.Events, w.Events)
		})
	})
}
