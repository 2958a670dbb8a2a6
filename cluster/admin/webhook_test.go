package admin_test

import (
	"context"
	"testing"
	"time"

	"hawser/cluster/admin/api"
)

// fakeWebhooks has a single webhook, whose receiver is down.
type fakeWebhooks struct{}

func (fakeWebhooks) Webhooks(context.Context) (*api.Webhooks, error) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return &api.Webhooks{Webhooks: []api.Webhook{{Name: "app", URL: "https://app.example.org/hawser", Node: "n1", Saved: &at, Waiting: 3,
		Oldest: &at, Down: "it answers 500", DownSince: &at, Dead: 2}}}, nil
}

func (fakeWebhooks) Replay(_ context.Context, name string) (*api.Replayed, error) {
	if name != "app" {
		return nil, api.Errorf(api.ReasonNotFound, "there is no webhook %q", name)
	}
	return &api.Replayed{Events: 2}, nil
}

func TestWebhooks(t *testing.T) {
	g := newRig(t, nil, "n1")
	if all := into[api.Webhooks](t, g.ask("n1", "GET", "/v1/webhooks", nil)); len(all.Webhooks) != 1 || all.Webhooks[0].Name != "app" {
		t.Errorf("got %+v, want the one receiver", all)
	}
	if r := into[api.Replayed](t, g.ask("n1", "POST", "/v1/webhooks/app/replay", api.Note{Reason: "it is back"})); r.Events != 2 {
		t.Errorf("got %+v, want 2 events", r)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/webhooks/other/replay", api.Note{}), api.ReasonNotFound)
	wantReason(t, g.ask("n1", "POST", "/v1/webhooks/a%20b/replay", api.Note{}), api.ReasonBadRequest)
}
