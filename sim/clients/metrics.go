package clients

import (
	"bufio"
	"io"
	"strconv"
	"strings"

	"hawser/cluster/fabric"
	"hawser/edge/node/config"
	"hawser/sim/event"
)

// queue describes a bounded queue in a node and the metric that reports its size.
type queue struct {
	metric, name string
	limit        func(c config.Config) int64
}

// queues lists the queues that have a gauge. Other queues reject or drop items at their
// limit and count them.
var queues = []queue{
	{"hawser_actors_stuck_bytes", "bytes behind full sockets", func(c config.Config) int64 { return int64(c.Edge.OutboxTotalBytes) }},
	{"hawser_actors_hot_bytes", "bytes in hot buffers", func(c config.Config) int64 { return int64(c.Edge.HotTotalBytes) }},
	{"hawser_edge_sockets", "sockets", func(c config.Config) int64 { return int64(c.Edge.MaxConnections) }},
	{"hawser_fabric_pending_messages", "messages of a lane", func(config.Config) int64 { return fabric.DefaultPendingMessages }},
	{"hawser_fabric_pending_publishes", "publications for NATS", func(config.Config) int64 { return fabric.DefaultPendingPublishes }},
	{"hawser_fabric_requests_in_flight", "requests", func(config.Config) int64 { return fabric.DefaultPendingRequests }},
	{"hawser_fabric_history_fetches_pending", "reads of history", func(config.Config) int64 { return fabric.DefaultPendingFetches }},
	{"hawser_fabric_interests", "channels at NATS", func(config.Config) int64 { return fabric.DefaultMaxInterests }},
}

// ReadMetrics converts a node's /metrics output to events for its connection counts and
// bounded queues. c is the node's configuration, which supplies the limits. open is the
// number of open connections.
func ReadMetrics(r io.Reader, id string, c config.Config) (events []event.Event, open int64, err error) {
	names := []string{"hawser_actors_opened_total", "hawser_actors_closed_total", "hawser_actors_connections"}
	for _, q := range queues {
		names = append(names, q.metric)
	}
	sums, err := sumSeries(r, names)
	if err != nil {
		return nil, 0, err
	}
	open = int64(sums[2])
	events = append(events, event.Event{Kind: event.Accounts, Node: id, N: int64(sums[0]), Seq: uint64(sums[1]), Size: open})
	for i, q := range queues {
		if limit := q.limit(c); limit > 0 { // max_connections of 0 means no limit
			events = append(events, event.Event{Kind: event.Queue, Node: id, Text: q.name, N: int64(sums[3+i]), Size: limit})
		}
	}
	return events, open, nil
}

// sumSeries returns the sum of all series for each metric name. The input is in the
// Prometheus text format.
func sumSeries(r io.Reader, names []string) ([]float64, error) {
	sums := make([]float64, len(names))
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		for i, name := range names {
			rest, ours := strings.CutPrefix(lines.Text(), name)
			if !ours || rest == "" || rest[0] != ' ' && rest[0] != '{' {
				continue
			}
			value, err := strconv.ParseFloat(rest[strings.LastIndexByte(rest, ' ')+1:], 64)
			if err != nil {
				return nil, err
			}
			sums[i] += value
		}
	}
	return sums, lines.Err()
}
