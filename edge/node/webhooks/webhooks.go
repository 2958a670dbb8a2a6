package webhooks

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"hawser/actors"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/state"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/cluster/tenants"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/sessions/credentials"
	"hawser/proto/support/conditions"
)

// Deps holds the dependencies of Webhooks.
type Deps struct {
	Broker      *Broker
	Journal     *journal.Journal // nil if the journal is disabled
	Leader      *membership.Leader
	Tenants     *tenants.Registry
	Credentials *credentials.Store
	Presence    *presence.Service
	System      *actors.System
	States      *state.Store // nil if the node cannot have state channels
}

// Webhooks delivers events to the configured webhooks and to those of the registered tenants.
type Webhooks struct {
	// Immutable after Open.
	env     component.Env
	deps    Deps
	service *webhook.Service // nil without a journal and on a simulated machine
	marks   *journal.Marks   // stores the delivery progress; nil if the service is nil

	ofTenants map[string][]webhook.Receiver // owned by applyTenantWebhooks

	tenantsWatchState atomic.Bool // a webhook in ofTenants requests state events
	stateCount        stateCounters

	mu     sync.Mutex    // held while the watchers of the Broker change
	config config.Config // guarded by mu
}

var (
	_ component.Runner        = (*Webhooks)(nil)
	_ component.Stager        = (*Webhooks)(nil)
	_ component.Closer        = (*Webhooks)(nil)
	_ component.AdminExtender = (*Webhooks)(nil)
)

// Open creates the webhook service. Webhook events are derived from the journal, so
// a node without a journal has no webhook service.
func Open(env component.Env, deps Deps) (*Webhooks, error) {
	cfg, j := env.Config(), deps.Journal
	wh := &Webhooks{env: env, deps: deps, config: cfg, ofTenants: map[string][]webhook.Receiver{}}
	metrics.Register(env.Registry, wh.stateCount.stats)
	if j == nil || env.IsSimulated {
		return wh, nil
	}
	receivers, err := cfg.Receivers()
	if err != nil {
		return nil, err
	}
	wh.watchChannels(receivers)
	wh.watchMembers(cfg, receivers)
	wh.marks = j.OpenMarks()
	if len(receivers) > 0 {
		wh.marks.EnsureStream()
	}
	wh.service = webhook.New(webhook.Deps{
		Node:        env.Node,
		IsLeader:    func() bool { return deps.Leader.IsLocal() && !env.IsCatchingUp() }, // the receivers may be outdated
		Journal:     webhookJournal{Journal: j},
		Checkpoints: webhookCheckpoints{Marks: wh.marks},
		Condition: func(began, receiver string) webhook.Condition {
			return env.Conditions.New(conditions.Kind{Began: began, Grace: conditions.DefaultGrace}, "webhook", receiver)
		},
		Logger: env.Conditions.Slog(),
	}, receivers)
	deps.Tenants.Watch(wh.applyTenantWebhooks)
	return wh, nil
}

// Marks returns the store of the delivery progress, or nil if the node has no webhook service.
func (wh *Webhooks) Marks() *journal.Marks { return wh.marks }

// Send queues an event that does not come from the journal.
func (wh *Webhooks) Send(receiver string, e webhook.Direct) {
	if wh.service != nil && !wh.env.IsCatchingUp() {
		wh.service.Send(receiver, e)
	}
}

// Pause stops the delivery until resume is called.
func (wh *Webhooks) Pause(ctx context.Context) (resume func(), err error) {
	if wh.service == nil {
		return func() {}, nil
	}
	return wh.service.Pause(ctx)
}

// Stats returns the webhook statistics, or zero values if webhooks are disabled.
func (wh *Webhooks) Stats() webhook.Stats {
	if wh.service != nil {
		return wh.service.Stats()
	}
	return webhook.Stats{}
}

// Run implements component.Runner.
func (wh *Webhooks) Run(ctx context.Context) {
	if wh.service == nil {
		return
	}
	var recorder sync.WaitGroup
	defer recorder.Wait()
	if wh.deps.States != nil {
		recorder.Go(func() { wh.recordStateChanges(ctx) })
	}
	wh.service.Run(ctx)
}

// Stage implements component.Stager. It rereads the secrets of the receivers.
func (wh *Webhooks) Stage(next config.Config) (component.Change, error) {
	if wh.service == nil {
		return component.Change{}, nil
	}
	receivers, err := next.Receivers()
	return component.Change{Commit: func() error {
		wh.applyReceivers(next, receivers)
		return nil
	}}, err
}

func (wh *Webhooks) applyReceivers(c config.Config, receivers []webhook.Receiver) {
	if len(receivers) > 0 {
		wh.marks.EnsureStream()
	}
	wh.mu.Lock()
	defer wh.mu.Unlock()
	wh.config = c
	before := wh.deps.Broker.watchers.Load()
	wh.service.Reload(receivers)
	wh.watchChannels(receivers)
	wh.watchMembers(c, receivers)
	if now := wh.deps.Broker.watchers.Load(); !reflect.DeepEqual(before, now) {
		wh.recordExisting(func(tenant, channel string) bool {
			return slices.ContainsFunc(*now, func(r webhook.Receiver) bool { return r.Watches(tenant, channel) })
		})
	}
}

// Close implements component.Closer.
func (wh *Webhooks) Close(context.Context) error {
	if wh.marks != nil {
		wh.marks.Close()
	}
	return nil
}

var (
	_ webhook.Journal         = webhookJournal{}
	_ webhook.CheckpointStore = webhookCheckpoints{}
)

// webhookJournal adapts the journal to the webhook.Journal interface.
type webhookJournal struct{ *journal.Journal }

// Extent implements webhook.Journal.
func (j webhookJournal) Extent(ctx context.Context) (webhook.Extent, error) {
	e, err := j.Journal.Extent(ctx)
	return webhook.Extent(e), err
}

// webhookCheckpoints adapts the journal's progress store to the webhook.CheckpointStore
// interface.
type webhookCheckpoints struct{ *journal.Marks }

// Save implements webhook.CheckpointStore.
func (m webhookCheckpoints) Save(ctx context.Context, receiver string, text []byte, number uint64) (uint64, error) {
	number, err := m.Marks.Save(ctx, receiver, text, number)
	if errors.Is(err, journal.ErrMarkConflict) {
		err = webhook.ErrConflict
	}
	return number, err
}
