package adminclient

import (
	"context"
	"encoding/json"
	"io"
	"sync"
	"time"

	"hawser/cluster/admin/api"
)

// leaderPatience is how long PreferLeader waits for other nodes to respond after one node
// has reported that it cannot reach a leader.
const leaderPatience = 400 * time.Millisecond

// PreferLeader makes later calls start at a node that is in contact with a leader. This
// avoids nodes that are cut off from the majority, because such nodes serve reads from
// outdated state.
//
// If none of the responding nodes is in contact with a leader, later calls start at one of
// those nodes, and PreferLeader returns its ID. Otherwise, PreferLeader returns "". It
// ignores errors, because the next call will report them.
func (c *Client) PreferLeader(ctx context.Context) (leaderless string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		first    sync.Once // guards leaderless, fallback and limit until findFirst returns
		fallback string
		limit    *time.Timer
	)
	at := c.findFirst(ctx, c.currentURL(), headStart, func(ctx context.Context, at string) bool {
		cluster, err := c.readOwnView(ctx, at)
		if err != nil {
			return !isTemporary(err) // stop searching after a permanent error, because the other nodes would also reject the credentials
		}
		if cluster.Leader == "" {
			first.Do(func() { leaderless, fallback, limit = cluster.Source.Node, at, time.AfterFunc(leaderPatience, cancel) })
		}
		return cluster.Leader != ""
	})
	if limit != nil {
		limit.Stop()
	}
	if at != "" {
		c.preferURL(at)
		return ""
	}
	c.preferURL(fallback)
	return leaderless
}

// readOwnView returns one node's own view of the cluster. The node does not forward the
// request, so a hung leader cannot delay it.
func (c *Client) readOwnView(ctx context.Context, at string) (*api.Cluster, error) {
	response, err := c.sendOnce(ctx, &request{method: get, path: "/v1/cluster", option: options{consistency: "stale"}}, at)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	cluster := new(api.Cluster)
	return cluster, json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(cluster)
}
