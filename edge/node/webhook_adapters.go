package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/edge/backend/webhook"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// This file joins edge/backend/webhook to the rest of a node: to the journal that events
// are made of, to the channels that the node follows, and to operators. It has no
// goroutines and no queues.

var (
	_ webhook.Journal = webhookJournal{}
	_ webhook.Marks   = webhookMarks{}
)

// webhookFabric is the fabric as the actors have it. It records in the journal that the node
// follows a channel that webhooks hear of.
type webhookFabric struct {
	*fabric.Fabric
	Journal  func() *journal.Journal   // not nil once Patterns has some
	Patterns *atomic.Pointer[[]string] // of the channels that webhooks hear of; nil: none
}

// Subscribe implements actors.Broker.
func (f *webhookFabric) Subscribe(tenant, channel string, ready func(*clientv1.Position, error)) {
	if !f.watched(channel) {
		f.Fabric.Subscribe(tenant, channel, ready)
		return
	}
	f.Fabric.Subscribe(tenant, channel, func(p *clientv1.Position, err error) {
		if err == nil {
			f.Journal().Hold(tenant, channel, true)
		}
		ready(p, err)
	})
}

// Unsubscribe implements actors.Broker.
func (f *webhookFabric) Unsubscribe(tenant, channel string) {
	if f.Patterns.Load() != nil { // it may have been watched
		f.Journal().Hold(tenant, channel, false)
	}
	f.Fabric.Unsubscribe(tenant, channel)
}

// watched reports whether a webhook hears of a channel. There is a journal then.
func (f *webhookFabric) watched(channel string) bool {
	patterns := f.Patterns.Load()
	return patterns != nil && slices.ContainsFunc(*patterns, func(p string) bool { return names.Match(p, channel) })
}

// webhookAdmin is what operators see of webhooks, and may do.
type webhookAdmin struct{ Service *webhook.Service }

// Webhooks implements admin.Webhooks.
func (a webhookAdmin) Webhooks(ctx context.Context) (*api.Webhooks, error) {
	statuses, err := a.Service.Statuses(ctx)
	if err != nil {
		return nil, api.Errorf(api.ReasonUnavailable, "it cannot be read how far the webhooks are: %v", err)
	}
	all := &api.Webhooks{Webhooks: []api.Webhook{}}
	for _, s := range statuses {
		all.Webhooks = append(all.Webhooks, api.Webhook{Name: s.Name, URL: s.URL, Node: s.Node, Saved: timeOrNil(s.Saved), Waiting: s.Waiting,
			Oldest: timeOrNil(s.Oldest), Down: s.Down, DownSince: timeOrNil(s.DownSince), Failing: s.Failing, Backlogs: s.Backlogs, Dead: s.Dead, Replaying: s.Replaying})
	}
	return all, nil
}

// Replay implements admin.Webhooks.
func (a webhookAdmin) Replay(ctx context.Context, name string) (*api.Replayed, error) {
	events, err := a.Service.Replay(ctx, name)
	switch {
	case errors.Is(err, webhook.ErrUnknown):
		return nil, api.Errorf(api.ReasonNotFound, "there is no webhook %q in the configuration of this node: hawser webhook ls has those there are", name)
	case err != nil:
		return nil, api.Errorf(api.ReasonUnavailable, "%v", err)
	}
	return &api.Replayed{Events: events}, nil
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// webhookJournal is the journal as package webhook wants it.
type webhookJournal struct{ *journal.Journal }

// Extent implements webhook.Journal.
func (j webhookJournal) Extent(ctx context.Context) (webhook.Extent, error) {
	e, err := j.Journal.Extent(ctx)
	return webhook.Extent(e), err
}

// webhookMarks are the journal's marks as package webhook wants them.
type webhookMarks struct{ *journal.Marks }

// Save implements webhook.Marks.
func (m webhookMarks) Save(ctx context.Context, receiver string, text []byte, number uint64) (uint64, error) {
	number, err := m.Marks.Save(ctx, receiver, text, number)
	if errors.Is(err, journal.ErrOvertaken) {
		err = webhook.ErrOvertaken
	}
	return number, err
}
