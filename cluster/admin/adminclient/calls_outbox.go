package adminclient

import (
	"context"

	"hawser/cluster/admin/api"
)

// TakeOverOutbox makes the cluster the owner of the PostgreSQL outbox in its outbox.url.
func (c *Client) TakeOverOutbox(ctx context.Context, request api.TakeOverOutbox, opts ...Option) (*api.OutboxOwner, error) {
	return call[api.OutboxOwner](ctx, c, post, "/v1/outbox/take-over", nil, request, opts)
}
