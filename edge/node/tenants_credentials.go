package node

import (
	"slices"

	"hawser/cluster/tenants"
	"hawser/edge/backend/webhook"
	"hawser/edge/sessions/credentials"
)

// enforceTenants closes the connections of tenants that have been suspended or removed or that have received
// their first keys or revoked their secret. It also releases what the node has cached for them.
func (n *Node) enforceTenants(old, next *tenants.Set) {
	for before, after := range tenants.Changes(old, next) {
		if before == nil {
			if after.Successor && old.Known() { // another node may have reported a lost member after the removal
				n.presence.EndGrace(after.Name)
			}
			continue
		}
		if after == nil || !after.Auth.HasKeys() {
			n.verifier.ForgetTenant(before.Name)
		}
		if after == nil {
			n.credentials.Invalidate(before.Name, "", "")
			n.presence.RemoveTenant(before.Name)
		}
	}
	n.system.CloseTenants(credentials.Closures(old, next))
}

// dropRemovedBlocks deletes the blocks of removed tenants.
func (n *Node) dropRemovedBlocks(_, _ *tenants.Set) { n.access.DropRemovedTenants() }

// applyTenantWebhooks passes the tenants' own webhooks to the webhook service, and makes the journal
// record the channels that they watch.
func (n *Node) applyTenantWebhooks(old, next *tenants.Set) {
	watchesMore := make(map[string]bool)
	for before, after := range tenants.Changes(old, next) {
		var had []tenants.Webhook
		if before != nil {
			had = before.Webhooks
		}
		switch {
		case after != nil && len(after.Webhooks) > 0:
			n.marks.EnsureStream()
			n.webhooks.SetTenantReceivers(after.Name, after.Created, n.credentials.Webhooks(after.Name))
			if hasNewPatterns(had, after.Webhooks) {
				watchesMore[after.Name] = true
			}
		case len(had) > 0:
			n.webhooks.SetTenantReceivers(before.Name, before.Created, nil)
		}
	}
	if len(watchesMore) == 0 {
		return
	}
	n.mu.Lock() // Reload also changes n.watchers
	defer n.mu.Unlock()
	n.watchers.CompareAndSwap(nil, new([]webhook.Receiver))
	n.watchMembers(n.config, *n.watchers.Load())
	n.recordExisting(func(tenant, channel string) bool {
		return watchesMore[tenant] && n.credentials.WatchesChannel(tenant, channel)
	})
}

// hasNewPatterns reports whether a webhook in the second list may request channel events or member
// events that the first list does not.
func hasNewPatterns(before, after []tenants.Webhook) bool {
	return slices.ContainsFunc(after, func(w tenants.Webhook) bool {
		return len(w.Channels) > 0 && !slices.ContainsFunc(before, func(old tenants.Webhook) bool {
			return slices.Equal(old.Channels, w.Channels) && slices.Equal(old.Events, w.Events)
		})
	})
}
