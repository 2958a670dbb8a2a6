package adminclient

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"hawser/cluster/admin/api"
)

func sessionPath(tenant, id, rest string) string {
	return "/v1/sessions/" + url.PathEscape(tenant) + "/" + url.PathEscape(id) + rest
}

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

// Session returns a connected session.
func (c *Client) Session(ctx context.Context, tenant, id string, opts ...Option) (*api.Session, error) {
	return call[api.Session](ctx, c, get, sessionPath(tenant, id, ""), nil, nil, opts)
}

// KickSession ends a session and prevents it from being resumed.
func (c *Client) KickSession(ctx context.Context, tenant, id, reason string, opts ...Option) (*api.Kicked, error) {
	return call[api.Kicked](ctx, c, post, sessionPath(tenant, id, "/kick"), nil, api.Note{Reason: reason}, opts)
}

// LiftTokenDemand makes all nodes and linked regions accept the revoked tokens of a user again.
func (c *Client) LiftTokenDemand(ctx context.Context, request api.LiftTokenDemand, opts ...Option) (*api.LiftedTokenDemand, error) {
	return call[api.LiftedTokenDemand](ctx, c, post, "/v1/token-demands/lift", nil, request, opts)
}

// Autopsy returns the connection history of a session.
func (c *Client) Autopsy(ctx context.Context, tenant, id string, opts ...Option) (*api.Autopsy, error) {
	return call[api.Autopsy](ctx, c, get, sessionPath(tenant, id, "/autopsy"), nil, nil, opts)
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

// Audit checks that the session journal accounts for every connection.
func (c *Client) Audit(ctx context.Context, opts ...Option) (*api.Audit, error) {
	return call[api.Audit](ctx, c, get, "/v1/journal/audit", nil, nil, opts)
}
