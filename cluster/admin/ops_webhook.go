package admin

import (
	"context"
	"net/http"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/proto/names"
)

// Webhooks provides the delivery status of webhooks. Any error other than an *api.Error is
// reported to the caller as an internal error.
type Webhooks interface {
	// Webhooks returns the status of every configured webhook.
	Webhooks(ctx context.Context) (*api.Webhooks, error)
	// Replay resends the events that the named webhook gave up delivering.
	Replay(ctx context.Context, name string) (*api.Replayed, error)
}

var webhookOperations = []operation{
	{id: "listWebhooks", method: http.MethodGet, path: "/v1/webhooks", role: access.Viewer, place: here, tag: "webhooks",
		summary: "List the webhooks with their backlog and delivery status.", output: api.Webhooks{}, serve: (*Server).listWebhooks},
	{id: "replayWebhook", method: http.MethodPost, path: "/v1/webhooks/{id}/replay", role: access.Operator, place: here, tag: "webhooks", audited: true,
		summary: "Resend the events that a webhook gave up delivering. Only events that are still in the session journal can be resent.",
		input:   api.Note{}, output: api.Replayed{}, serve: (*Server).replayWebhook},
}

var errNoWebhooks = api.Errorf(api.ReasonUnsupported, "webhooks are not available on this node because they require the session journal")

func (s *Server) listWebhooks(c *call) (any, error) {
	if s.deps.Webhooks == nil {
		return nil, errNoWebhooks
	}
	return s.deps.Webhooks.Webhooks(c.r.Context())
}

func (s *Server) replayWebhook(c *call) (any, error) {
	var note api.Note
	if err := c.decode(&note); err != nil {
		return nil, err
	}
	if s.deps.Webhooks == nil {
		return nil, errNoWebhooks
	}
	name := c.r.PathValue("id")
	if !names.IsToken(name) {
		return nil, api.Errorf(api.ReasonBadRequest, "invalid webhook name %q: must contain only letters, digits, underscores and hyphens", access.Clip(name))
	}
	return s.deps.Webhooks.Replay(c.r.Context(), name)
}
