package adminclient

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"hawser/cluster/admin/api"
)

// Sessions returns one page of connected sessions.
func (c *Client) Sessions(ctx context.Context, q api.SessionQuery, opts ...Option) (*api.Sessions, error) {
	query := url.Values{}
	for name, value := range map[string]string{"tenant": q.Tenant, "user": q.User, "node": q.Node, "after": q.After} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Limit > 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	return call[api.Sessions](ctx, c, get, "/v1/sessions", query, nil, opts)
}

// Losses groups recently lost connections by what they have in common. The "since" argument
// specifies how far back to look. If it is 0, the result covers the last hour.
func (c *Client) Losses(ctx context.Context, since time.Duration, opts ...Option) (*api.Losses, error) {
	query := url.Values{}
	if since != 0 {
		query.Set("since", since.String())
	}
	return call[api.Losses](ctx, c, get, "/v1/journal/losses", query, nil, opts)
}

// UserAutopsy explains why a user was disconnected. The "since" argument specifies how far back to
// look. If it is 0, the search goes back to the user's last closed connection.
func (c *Client) UserAutopsy(
	ctx context.Context, tenant, user string, since time.Duration, opts ...Option,
) (*api.UserAutopsy, error) {
	query := url.Values{"tenant": {tenant}, "user": {user}}
	if since != 0 {
		query.Set("since", since.String())
	}
	return call[api.UserAutopsy](ctx, c, get, "/v1/journal/user", query, nil, opts)
}
