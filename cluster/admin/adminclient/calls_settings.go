package adminclient

import (
	"context"
	"net/http"

	"hawser/cluster/admin/api"
)

// Settings returns the recent versions of the shared settings, and the version that each node uses.
func (c *Client) Settings(ctx context.Context) (*api.Settings, error) {
	return call[api.Settings](ctx, c, http.MethodGet, "/v1/settings", nil, nil, nil)
}

// ExportSettings returns the text of the shared settings.
func (c *Client) ExportSettings(ctx context.Context, r api.ExportSettings) (*api.SettingsDocument, error) {
	return call[api.SettingsDocument](ctx, c, post, "/v1/settings-export", nil, r, nil)
}

// ChangeSettings stores a new version of the shared settings, and waits until the nodes use it. The
// caller must check the Pending field of the result. A retry with the same idempotency key never adds
// a second version.
func (c *Client) ChangeSettings(ctx context.Context, r api.ChangeSettings, opts ...Option) (*api.SettingsOutcome, error) {
	return call[api.SettingsOutcome](ctx, c, post, "/v1/settings", nil, r, opts)
}
