package adminclient

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
)

const (
	get  = http.MethodGet
	post = http.MethodPost
	put  = http.MethodPut
	del  = http.MethodDelete
)

func sessionQuery(tenant, session string) url.Values {
	return url.Values{"tenant": {tenant}, "session": {session}}
}

func nodePath(id, rest string) string { return "/v1/nodes/" + url.PathEscape(id) + rest }

// Cluster returns a summary of the cluster.
func (c *Client) Cluster(ctx context.Context, opts ...Option) (*api.Cluster, error) {
	return call[api.Cluster](ctx, c, get, "/v1/cluster", nil, nil, opts)
}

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
	query := sessionQuery(tenant, session)
	if n > 0 {
		query.Set("n", strconv.Itoa(n))
	}
	return call[api.Lookup](ctx, c, get, "/v1/ring/lookup", query, nil, opts)
}

// Simulate computes how much of the placement ring the given changes would reassign,
// without applying the changes.
func (c *Client) Simulate(ctx context.Context, changes []api.Change, opts ...Option) (*api.Simulation, error) {
	return call[api.Simulation](ctx, c, post, "/v1/ring/simulate", nil, api.Simulate{Changes: changes}, opts)
}

// Explain returns an explanation of why a session is placed on its node.
func (c *Client) Explain(ctx context.Context, tenant, session string, opts ...Option) (*ring.Explanation, error) {
	return call[ring.Explanation](ctx, c, get, "/v1/explain", sessionQuery(tenant, session), nil, opts)
}

// SetPin assigns a session to a specific node, overriding the placement ring.
func (c *Client) SetPin(ctx context.Context, pin api.Pin, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, put, "/v1/pins", nil, pin, opts)
}

// DeletePin removes a session's manual assignment to a node.
func (c *Client) DeletePin(ctx context.Context, tenant, session string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, del, "/v1/pins", sessionQuery(tenant, session), nil, opts)
}

// Nodes returns all nodes in the cluster.
func (c *Client) Nodes(ctx context.Context, opts ...Option) (*api.Nodes, error) {
	return call[api.Nodes](ctx, c, get, "/v1/nodes", nil, nil, opts)
}

// Node returns the node with the given ID.
func (c *Client) Node(ctx context.Context, id string, opts ...Option) (*api.Node, error) {
	return call[api.Node](ctx, c, get, nodePath(id, ""), nil, nil, opts)
}

// SetWeight changes a node's weight.
func (c *Client) SetWeight(ctx context.Context, id string, weight uint32, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, put, nodePath(id, "/weight"), nil, api.SetWeight{Weight: &weight}, opts)
}

// StartDrain starts moving a node's sessions to other nodes.
func (c *Client) StartDrain(ctx context.Context, id string, drain api.StartDrain, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, nodePath(id, "/drain"), nil, drain, opts)
}

// Drain returns the progress of a node's drain.
func (c *Client) Drain(ctx context.Context, id string, opts ...Option) (*api.DrainProgress, error) {
	return call[api.DrainProgress](ctx, c, get, nodePath(id, "/drain"), nil, nil, opts)
}

// CancelDrain cancels a drain and returns the node to the ring.
func (c *Client) CancelDrain(ctx context.Context, id string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, nodePath(id, "/undrain"), nil, nil, opts)
}

// RestartNode drains and stops a node so that its supervisor restarts it.
func (c *Client) RestartNode(ctx context.Context, id string, how api.RestartNode, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, nodePath(id, "/restart"), nil, how, opts)
}

// SetDown evicts a failed node.
func (c *Client) SetDown(ctx context.Context, id, reason string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, nodePath(id, "/down"), nil, api.Note{Reason: reason}, opts)
}

// RemoveNode removes a node from the cluster.
func (c *Client) RemoveNode(ctx context.Context, id string, force bool, opts ...Option) (*api.Outcome, error) {
	return c.ForgetNode(ctx, id, api.RemoveNode{Force: force}, opts...)
}

// ForgetNode is like RemoveNode but accepts all removal options.
func (c *Client) ForgetNode(ctx context.Context, id string, how api.RemoveNode, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, nodePath(id, "/remove"), nil, how, opts)
}

// Freeze suspends automatic evictions and health adjustments.
func (c *Client) Freeze(ctx context.Context, reason string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/freeze", nil, api.Note{Reason: reason}, opts)
}

// Unfreeze resumes automatic evictions and health adjustments.
func (c *Client) Unfreeze(ctx context.Context, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/unfreeze", nil, nil, opts)
}

// SetRingConfig replaces the ring configuration.
func (c *Client) SetRingConfig(ctx context.Context, config api.RingConfig, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, put, "/v1/config/ring", nil, config, opts)
}

// SetHealthPolicy replaces the failure detection and health policy.
func (c *Client) SetHealthPolicy(ctx context.Context, policy api.HealthPolicy, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, put, "/v1/config/health", nil, policy, opts)
}

// SetCommandSet enables a newer set of Raft commands for the cluster. This change cannot be
// undone.
func (c *Client) SetCommandSet(ctx context.Context, set uint32, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, put, "/v1/cluster/command-set", nil, api.CommandSet{CommandSet: set}, opts)
}

// SetCore sets the number of core nodes. It returns before the roles of the nodes have changed.
func (c *Client) SetCore(ctx context.Context, core api.Core, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, put, "/v1/cluster/core", nil, core, opts)
}

// TicketKeys lists the TLS session ticket keys that the nodes share.
func (c *Client) TicketKeys(ctx context.Context, opts ...Option) (*api.TicketKeys, error) {
	return call[api.TicketKeys](ctx, c, get, "/v1/tls/tickets", nil, nil, opts)
}

// RotateTicketKeys schedules a new key for issuing TLS session tickets.
func (c *Client) RotateTicketKeys(ctx context.Context, reason string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/tls/tickets/rotate", nil, api.Note{Reason: reason}, opts)
}

// RevokeTicketKeys replaces all TLS session ticket keys, which invalidates every issued
// ticket.
func (c *Client) RevokeTicketKeys(ctx context.Context, reason string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/tls/tickets/revoke", nil, api.Note{Reason: reason}, opts)
}

// Rebalance returns the current or most recent rebalance.
func (c *Client) Rebalance(ctx context.Context, opts ...Option) (*api.RebalanceStatus, error) {
	return call[api.RebalanceStatus](ctx, c, get, "/v1/rebalance", nil, nil, opts)
}

// PlanRebalance returns a plan that shows how many sessions a rebalance would move between
// nodes. If rate is 0, the default rate is used.
func (c *Client) PlanRebalance(ctx context.Context, rate uint32, opts ...Option) (*api.RebalancePlan, error) {
	return call[api.RebalancePlan](ctx, c, post, "/v1/rebalance/plan", nil, api.StartRebalance{Rate: rate}, opts)
}

// StartRebalance starts moving sessions between nodes to even out the load.
func (c *Client) StartRebalance(ctx context.Context, start api.StartRebalance, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/rebalance", nil, start, opts)
}

// PauseRebalance pauses the rebalance with the given ID. If id is empty, it pauses the
// current rebalance.
func (c *Client) PauseRebalance(ctx context.Context, id string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/rebalance/pause", nil, api.RebalanceRef{ID: id}, opts)
}

// ResumeRebalance resumes the paused rebalance with the given ID. If id is empty, it
// resumes the current rebalance.
func (c *Client) ResumeRebalance(ctx context.Context, id string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/rebalance/resume", nil, api.RebalanceRef{ID: id}, opts)
}

// CancelRebalance cancels the rebalance with the given ID. If id is empty, it cancels the
// current rebalance.
func (c *Client) CancelRebalance(ctx context.Context, id string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, post, "/v1/rebalance/cancel", nil, api.RebalanceRef{ID: id}, opts)
}

// Tokens lists the join tokens.
func (c *Client) Tokens(ctx context.Context, opts ...Option) (*api.Tokens, error) {
	return call[api.Tokens](ctx, c, get, "/v1/tokens", nil, nil, opts)
}

// DeleteToken deletes a join token.
func (c *Client) DeleteToken(ctx context.Context, id string, opts ...Option) (*api.Outcome, error) {
	return call[api.Outcome](ctx, c, del, "/v1/tokens/"+url.PathEscape(id), nil, nil, opts)
}

// Join adds a node to the cluster. Pass an IdempotencyKey derived from the node's ID and
// incarnation, so that a single-use token still works if the first response is lost.
func (c *Client) Join(ctx context.Context, join api.Join, opts ...Option) (*api.Joined, error) {
	return call[api.Joined](ctx, c, post, "/v1/raft/join", nil, join, opts)
}

// Checkup returns the problems found in the cluster.
func (c *Client) Checkup(ctx context.Context, opts ...Option) (*api.Checkup, error) {
	return call[api.Checkup](ctx, c, get, "/v1/checkup", nil, nil, opts)
}

// Reachability has the nodes probe each other, and returns the results.
func (c *Client) Reachability(ctx context.Context, opts ...Option) (*api.Reachability, error) {
	return call[api.Reachability](ctx, c, get, "/v1/reachability", nil, nil, opts)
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

// Forecast returns the expected load of the cluster.
func (c *Client) Forecast(ctx context.Context, opts ...Option) (*api.Forecast, error) {
	return call[api.Forecast](ctx, c, get, "/v1/forecast", nil, nil, opts)
}

// Topology returns the cluster's components, such as nodes and load balancers, and the
// network connections between them.
func (c *Client) Topology(ctx context.Context, opts ...Option) (*api.Topology, error) {
	return call[api.Topology](ctx, c, get, "/v1/topology", nil, nil, opts)
}
