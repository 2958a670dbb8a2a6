package webhooks

import (
	"context"
	"errors"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/edge/backend/webhook"
)

// ExtendAdmin implements component.AdminExtender.
func (wh *Webhooks) ExtendAdmin(d *admin.Deps) {
	if wh.service != nil {
		d.Webhooks = webhookAdmin{Service: wh.service}
	}
}

// States returns the delivery status of each webhook for the console. The list is
// empty if the node has no webhook service.
func (wh *Webhooks) States(ctx context.Context) (*api.Webhooks, error) {
	if wh == nil || wh.service == nil {
		return new(api.Webhooks), nil
	}
	return webhookAdmin{Service: wh.service}.Webhooks(ctx)
}

// webhookAdmin exposes the webhook service to the admin API.
type webhookAdmin struct{ Service *webhook.Service }

// Webhooks implements admin.Webhooks.
func (a webhookAdmin) Webhooks(ctx context.Context) (*api.Webhooks, error) {
	statuses, err := a.Service.Statuses(ctx)
	if err != nil {
		return nil, api.Errorf(api.ReasonUnavailable, "cannot read webhook delivery progress: %v", err)
	}
	all := &api.Webhooks{Webhooks: []api.Webhook{}}
	for _, s := range statuses {
		all.Webhooks = append(all.Webhooks, api.Webhook{
			Name:      s.Name,
			URL:       s.URL,
			Node:      s.Node,
			Saved:     timeOrNil(s.Saved),
			Waiting:   s.Waiting,
			Oldest:    timeOrNil(s.Oldest),
			Down:      s.Down,
			DownSince: timeOrNil(s.DownSince),
			Failing:   s.Failing,
			Backlogs:  s.Backlogs,
			Dead:      s.Dead,
			Replaying: s.Replaying,
		})
	}
	return all, nil
}

// Replay implements admin.Webhooks.
func (a webhookAdmin) Replay(ctx context.Context, name string) (*api.Replayed, error) {
	events, err := a.Service.Replay(ctx, name)
	switch {
	case errors.Is(err, webhook.ErrUnknown):
		return nil, api.Errorf(api.ReasonNotFound, "webhook %q is not configured on this node; run \"hawser webhook ls\" to list the webhooks", name)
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
