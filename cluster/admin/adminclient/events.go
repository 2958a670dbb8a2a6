package adminclient

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"

	"hawser/cluster/admin/api"
)

// maxEvent limits the size of one server-sent event. The largest expected event describes a
// rebalance with 20,000 transfers.
const maxEvent = 8 << 20 // bytes

// Events calls fn for each cluster event until fn returns an error, the stream fails, or
// ctx is done. It always returns a non-nil error.
//
// To start a new stream, set the "last" argument to "". To resume after an error, call
// Events again with that argument set to the ID of the most recent event received. Event
// IDs are specific to one node. A reset event indicates that events may have been missed.
func (c *Client) Events(ctx context.Context, last string, fn func(api.Event) error, opts ...Option) error {
	return readEventStream(ctx, c, "/v1/events", nil, last, fn, opts)
}

// Trace calls fn for each event that concerns the given user, session or channel. It runs
// until fn returns an error, the stream fails, or ctx is done. It always returns a non-nil
// error.
func (c *Client) Trace(ctx context.Context, q api.TraceQuery, fn func(api.TraceEvent) error, opts ...Option) error {
	query := url.Values{"tenant": {q.Tenant}}
	for name, value := range map[string]string{"user": q.User, "session": q.Session, "channel": q.Channel} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.All {
		query.Set("all", "true")
	}
	return readEventStream(ctx, c, "/v1/trace", query, "", fn, opts)
}

// readEventStream reads server-sent events from one node. It starts after the event whose ID is
// given in the "last" argument.
func readEventStream[E any](ctx context.Context, c *Client, path string, query url.Values, last string, fn func(E) error, opts []Option) error {
	r := request{method: get, path: path, query: query, accept: "text/event-stream", lastEvent: last, attempts: len(c.urls)}
	for _, o := range opts {
		o(&r.option)
	}
	response, err := c.do(ctx, &r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return readEvents(response.Body, fn)
}

// readEvents parses server-sent events. It supports only the subset of the format that the
// server uses, with one data line per event.
func readEvents[E any](r io.Reader, fn func(E) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxEvent)
	for lines.Scan() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		var event E
		if err := json.Unmarshal([]byte(data), &event); err != nil {
			return fmt.Errorf("adminclient: cannot decode event: %w", err)
		}
		if err := fn(event); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("adminclient: events: %w", err)
	}
	return fmt.Errorf("adminclient: events: %w", io.ErrUnexpectedEOF)
}
