package clients

import (
	"bufio"
	"io"
	"strconv"
	"strings"

	"hawser/cluster/fabric"
	"hawser/edge/node/config"
	"hawser/proto/support/memlimit"
	"hawser/sim/event"
)

// queue describes one of a node's bounded buffers or tables, and the metric that reports
// its size.
type queue struct {
	metric, name string
	limit        func(c config.Config) int64
}

// queues lists the bounded buffers and tables whose size a node reports in a gauge. A
// node's other queues have no such gauge. They count the items that they reject or drop
// when they are full.
var queues = []queue{
	{"hawser_actors_stuck_bytes", "outboxes of blocked sockets (bytes)", func(c config.Config) int64 {
		total, _ := c.Edge.TotalBytes(memlimit.NodeBytes())
		return int64(total)
	}},
	{"hawser_actors_hot_bytes", "hot buffers (bytes)", func(c config.Config) int64 {
		_, total := c.Edge.TotalBytes(memlimit.NodeBytes())
		return int64(total)
	}},
	{"hawser_edge_sockets", "sockets", func(c config.Config) int64 { return int64(c.Edge.MaxConnections) }},
	{"hawser_fabric_pending_messages", "the queue of incoming NATS messages", func(config.Config) int64 { return fabric.DefaultPendingMessages }},
	{"hawser_fabric_pending_publishes", "the queue of publications to NATS", func(config.Config) int64 { return fabric.DefaultPendingPublishes }},
	{"hawser_fabric_requests_in_flight", "requests", func(config.Config) int64 { return fabric.DefaultPendingRequests }},
	{"hawser_fabric_history_fetches_pending", "the queue of history reads", func(config.Config) int64 { return fabric.DefaultPendingFetches }},
	{"hawser_fabric_interests", "the table of NATS channel subscriptions", func(config.Config) int64 { return fabric.DefaultMaxInterests }},
}

// ReadMetrics converts a node's /metrics output to events that report the node's connection
// counts and the sizes of its bounded queues. The queue limits come from c, the node's
// configuration. ReadMetrics also returns the number of open connections.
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
