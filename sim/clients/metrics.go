package clients

import (
	"io"

	"hawser/cluster/fabric"
	"hawser/edge/node/config"
	"hawser/proto/support/memlimit"
	"hawser/sim/event"
	"hawser/sim/testbed"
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
	m, err := testbed.ParseMetrics(r)
	if err != nil {
		return nil, 0, err
	}
	open = int64(m.Sum("hawser_actors_connections"))
	events = append(events, event.Event{Kind: event.Accounts, Node: id, Size: open,
		N: int64(m.Sum("hawser_actors_opened_total")), Seq: uint64(m.Sum("hawser_actors_closed_total"))})
	for _, q := range queues {
		if limit := q.limit(c); limit > 0 { // max_connections of 0 means no limit
			size := int64(m.Sum(q.metric))
			events = append(events, event.Event{Kind: event.Queue, Node: id, Text: q.name, N: size, Size: limit})
		}
	}
	return events, open, nil
}
