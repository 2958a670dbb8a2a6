package webhooks

import (
	"slices"

	"hawser/edge/backend/webhook"
	"hawser/edge/sessions/credentials"
	"hawser/proto/names"
)

// stateSelection selects the channels for which a webhook requests state events.
type stateSelection struct {
	shared  []webhook.Receiver // the node-wide webhooks
	tenants *credentials.Store
}

func (wh *Webhooks) selection() stateSelection {
	s := stateSelection{tenants: wh.deps.Credentials}
	if watchers := wh.deps.Broker.watchers.Load(); watchers != nil {
		s.shared = *watchers
	}
	return s
}

// watchesState reports whether any webhook requests state events.
func (wh *Webhooks) watchesState() bool {
	return wh.tenantsWatchState.Load() || slices.ContainsFunc(wh.selection().shared, wantsState)
}

func wantsState(r webhook.Receiver) bool { return len(r.StateChannels()) > 0 }

// MayInclude implements state.Selection.
func (s stateSelection) MayInclude(tenant, pattern string) bool {
	return s.hasReceiver(tenant, func(r webhook.Receiver) bool {
		return slices.ContainsFunc(r.StateChannels(), func(p string) bool { return names.Overlap(p, pattern) })
	})
}

// Includes implements state.Selection.
func (s stateSelection) Includes(tenant, channel string) bool {
	return s.hasReceiver(tenant, func(r webhook.Receiver) bool { return r.WatchesState(tenant, channel) })
}

func (s stateSelection) hasReceiver(tenant string, matches func(webhook.Receiver) bool) bool {
	return slices.ContainsFunc(s.shared, matches) || slices.ContainsFunc(s.tenants.Webhooks(tenant), matches)
}
