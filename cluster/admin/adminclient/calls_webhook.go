package adminclient

import (
	"context"
	"net/url"

	"hawser/cluster/admin/api"
)

// Webhooks returns the delivery status of every webhook.
func (c *Client) Webhooks(ctx context.Context, opts ...Option) (*api.Webhooks, error) {
	return call[api.Webhooks](ctx, c, get, "/v1/webhooks", nil, nil, opts)
}

// ReplayWebhook resends the events that the named webhook gave up delivering.
func (c *Client) ReplayWebhook(ctx context.Context, name, reason string, opts ...Option) (*api.Replayed, error) {
	return call[api.Replayed](ctx, c, post, "/v1/webhooks/"+url.PathEscape(name)+"/replay", nil, api.Note{Reason: reason}, opts)
}
