package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// Snapshot writes a backup of the cluster state to w. If it returns an error, the data
// written to w is incomplete.
func (c *Client) Snapshot(ctx context.Context, w io.Writer) error {
	response, err := c.do(ctx, &request{method: get, path: "/v1/raft/snapshot", accept: "application/octet-stream"})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(w, response.Body); err != nil {
		return fmt.Errorf("adminclient: snapshot download is incomplete: %w", err)
	}
	return nil
}

// Restore restores node weights, pinned sessions, settings and join tokens from a backup.
// It does not retry, so if the outcome is unknown, the operator must check the state of the
// cluster.
func (c *Client) Restore(ctx context.Context, backup io.Reader) (*api.RaftDone, error) {
	body, err := io.ReadAll(backup)
	if err != nil {
		return nil, fmt.Errorf("adminclient: cannot read the backup: %w", err)
	}
	r := request{method: put, path: "/v1/raft/snapshot", body: body, media: "application/octet-stream"}
	at := c.findResponsive(ctx, c.currentURL(), headStart)
	c.preferURL(at)
	response, err := c.sendOnce(ctx, &r, at)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	done := new(api.RaftDone)
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(done); err != nil {
		return nil, fmt.Errorf("adminclient: the backup was restored, but the response cannot be read: %w", err)
	}
	return done, nil
}

// RingUpdate returns the responding node's own copy of the ring, in the protobuf format
// that nodes use. If "wait" is positive, the node waits up to that long for the ring's
// modify index to exceed "from". RingUpdate tries each address once, so that a node that
// has lost its NATS connection can find a responsive peer.
func (c *Client) RingUpdate(ctx context.Context, from uint64, wait time.Duration) (*clusterv1.RingUpdate, error) {
	r := request{
		method: get,
		path:   "/v1/ring",
		query:  ringQuery(from, wait),
		accept: "application/x-protobuf",
		option: options{consistency: "stale"},
	}
	var errs []error
	for i := range c.urls {
		at := c.urls[(int(c.next.Load())+i)%len(c.urls)]
		response, err := c.sendOnce(ctx, &r, at)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		c.preferURL(at)
		return readUpdate(response.Body)
	}
	return nil, errors.Join(errs...)
}

func readUpdate(body io.ReadCloser) (*clusterv1.RingUpdate, error) {
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, maxResponseBytes))
	if err != nil {
		return nil, fmt.Errorf("adminclient: ring: %w", err)
	}
	update := &clusterv1.RingUpdate{}
	if err := proto.Unmarshal(text, update); err != nil {
		return nil, fmt.Errorf("adminclient: ring: %w", err)
	}
	return update, nil
}
