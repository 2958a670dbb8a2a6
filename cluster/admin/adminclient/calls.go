package adminclient

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"hawser/cluster/admin/api"
)

const (
	get  = http.MethodGet
	post = http.MethodPost
	put  = http.MethodPut
)

// Ring returns the full ring state. If "wait" is positive, the node waits up to that long
// for the ring's modify index to exceed "from". The node then responds from its own state.
func (c *Client) Ring(ctx context.Context, from uint64, wait time.Duration, opts ...Option) (*api.Ring, error) {
	return call[api.Ring](ctx, c, get, "/v1/ring", ringQuery(from, wait), nil, opts)
}

func ringQuery(from uint64, wait time.Duration) url.Values {
	query := url.Values{}
	if from > 0 {
		query.Set("from", strconv.FormatUint(from, 10))
	}
	if wait > 0 {
		query.Set("wait", wait.String())
	}
	return query
}

// Lookup returns the first n nodes that own a session's key, in order of preference. If n
// is 0, it returns up to three nodes.
func (c *Client) Lookup(ctx context.Context, tenant, session string, n int, opts ...Option) (*api.Lookup, error) {
	query := url.Values{"tenant": {tenant}, "session": {session}}
	if n > 0 {
		query.Set("n", strconv.Itoa(n))
	}
	return call[api.Lookup](ctx, c, get, "/v1/ring/lookup", query, nil, opts)
}

// RemoveNode removes a node from the cluster.
func (c *Client) RemoveNode(ctx context.Context, id string, force bool, opts ...Option) (*api.Outcome, error) {
	return c.ForgetNode(ctx, id, api.RemoveNode{Force: force}, opts...)
}

// Traffic returns the cluster-wide traffic samples that started after the given time. Each
// sample covers 5 seconds, or 5 minutes if "coarse" is true.
func (c *Client) Traffic(ctx context.Context, coarse bool, after time.Time, opts ...Option) (*api.Traffic, error) {
	query := url.Values{}
	if coarse {
		query.Set("step", "5m")
	}
	if !after.IsZero() {
		query.Set("after", strconv.FormatInt(after.Unix(), 10))
	}
	return call[api.Traffic](ctx, c, get, "/v1/traffic", query, nil, opts)
}
