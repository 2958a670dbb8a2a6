package webhooks

import (
	"slices"
	"sync/atomic"

	"hawser/actors/ports"
	"hawser/cluster/fabric/journal"
	"hawser/edge/backend/webhook"
	"hawser/edge/sessions/credentials"
	clientv1 "hawser/proto/client/v1"
)

// Broker is the message broker that the actors use. It wraps the NATS layer (package
// fabric). Whenever the node subscribes to or unsubscribes from a channel that a webhook
// watches, the wrapper records the change in the journal.
type Broker struct {
	ports.Broker
	journal  func() *journal.Journal            // returns the session journal, which is never nil once the watchers are set
	watchers atomic.Pointer[[]webhook.Receiver] // the node-wide webhooks that watch channels; holds nil until any webhook does
	tenants  *credentials.Store
}

// NewBroker wraps a broker. It records nothing until it has been passed to Open.
func NewBroker(b ports.Broker, journal func() *journal.Journal, tenants *credentials.Store) *Broker {
	return &Broker{Broker: b, journal: journal, tenants: tenants}
}

// Subscribe implements ports.Broker.
func (f *Broker) Subscribe(tenant, channel string, ready func(*clientv1.Position, error)) {
	f.Broker.Subscribe(tenant, channel, func(p *clientv1.Position, err error) {
		if err == nil && f.isWatched(tenant, channel) { // a reload may have added a webhook in the meantime
			f.journal().RecordSubscription(tenant, channel, true)
		}
		ready(p, err)
	})
}

// Unsubscribe implements ports.Broker.
func (f *Broker) Unsubscribe(tenant, channel string) {
	if f.watchers.Load() != nil { // an earlier configuration may have watched the channel
		f.journal().RecordSubscription(tenant, channel, false)
	}
	f.Broker.Unsubscribe(tenant, channel)
}

// isWatched reports whether any webhook watches the channel. If it returns true, the journal
// is guaranteed to be open.
func (f *Broker) isWatched(tenant, channel string) bool {
	watchers := f.watchers.Load()
	return watchers != nil && (f.tenants.WatchesChannel(tenant, channel) ||
		slices.ContainsFunc(*watchers, func(r webhook.Receiver) bool { return r.Watches(tenant, channel) }))
}
