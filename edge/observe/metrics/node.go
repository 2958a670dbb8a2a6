package metrics

import (
	"maps"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/presence"
	"hawser/edge/backend/webhook"
	"hawser/edge/observe/rtt"
	"hawser/edge/sessions/access"
	"hawser/edge/sessions/evacuate"
)

// GaugeSources provides the values that are read from the node's components on each scrape.
type GaugeSources struct {
	Actors                func() actors.Stats
	Fabric                func() fabric.Stats
	Sockets               func() int            // client sockets, including handshakes in progress
	Relayed               func() map[string]int // number of relayed connections, by entry node ID
	Cluster               func() Cluster
	Journal               func() journal.Stats // all zero if the journal is disabled
	Webhooks              func() webhook.Stats // all zero if this node does not send webhooks
	NATS                  func() *api.NATS     // returns nil while the state is unknown
	Presence              func() presence.Stats
	Lists                 func() access.Stats
	Pending, Moved        func() int64 // number of sessions waiting to move to another node, and number that have already moved
	Evacuation            func() evacuate.Stats
	Trips                 func() []rtt.Group
	LargestLossGroup      func() int64 // size of the largest group of connections that were lost in a similar way
	Ready, Draining       func() error
	Degraded              func() string  // why the node is degraded, as reported to clients; empty if it is not degraded
	Clock                 func() float64 // seconds by which this node's clock is ahead of the median clock in the cluster
	Backend               string         // name of the mechanism that detects how TCP connections end
	BreaksLost            func() uint64  // number of events that the eBPF probe dropped
	Node, Version, Engine string         // labels of hawser_node_info
	Release               string         // name of the node's software release, used to compare nodes across releases
}

// nodeStats holds the metrics of the node as a whole.
type nodeStats struct {
	Info nodeInfo `metric:"*"`
	// 1 if the node is ready (/readyz succeeds), otherwise 0.
	Ready bool `metric:"hawser_node_ready"`
	// 1 if the node is draining because of a shutdown or an operator's request, otherwise 0.
	Draining bool `metric:"hawser_node_draining"`
	// 1 if the node is reporting to its clients that it cannot deliver messages, otherwise 0.
	Degraded bool `metric:"hawser_node_degraded"`
	// Offset of this node's clock from the median of all nodes' clocks, in seconds. The value is positive if this node
	// is ahead, and NaN if the offset is unknown.
	ClockOffset float64 `metric:"hawser_node_clock_offset_seconds"`
	// Number of open client sockets, including sockets with a handshake in progress.
	Sockets int `metric:"hawser_edge_sockets"`
	// Always 1. The "backend" label shows how the node diagnoses closed TCP connections. Its value is "ebpf" if eBPF
	// is in use, and "tcp_info" otherwise.
	EndBackend map[string]bool `metric:"hawser_edge_end_backend" label:"backend"`
	// Number of events that the eBPF probe dropped because its buffers were full.
	BreaksLost uint64 `metric:"hawser_edge_breaks_lost_total"`
	// Number of open client connections, by protocol. The "protocol" label is "json", "proto", "typed", "pusher",
	// "centrifugo-json", "centrifugo-proto", "raw-text" or "raw-binary".
	Protocols map[string]int `metric:"hawser_actors_protocol_connections" label:"protocol"`
	// Number of sessions that this node still has to move to other nodes.
	MovesPending int64 `metric:"hawser_cluster_moves_pending_sessions"`
	// Number of sessions whose clients this node has asked to reconnect to another node.
	Moves int64 `metric:"hawser_cluster_moves_total"`
	// Size of the largest group of clients that lost their connections in the same way. The metric covers the last ten
	// minutes and all nodes. Only the leader reports this metric, and only for a wave or a timeout that has
	// affected at least 100 clients.
	AlikeLosses int64 `metric:"hawser_journal_alike_losses"`

	Topology []topologyEdge `metric:"*"`
	Actors   actors.Stats   `metric:"*"`
	Fabric   fabric.Stats   `metric:"*"`
	Cluster  clusterStats   `metric:"*"`
	NATS     natsStats      `metric:"*"`
}

type nodeInfo struct {
	Node    string `label:"node"`
	Version string `label:"version"`
	Engine  string `label:"engine"`
	// Always 1. The labels identify the node's ID, version and socket engine.
	One bool `metric:"hawser_node_info"`
}

// A topologyEdge is reported by exactly one node, so the edges of all nodes form the cluster's topology.
type topologyEdge struct {
	Source string `label:"source"`
	Target string `label:"target"`
	// Number of open connections from a source to a target. The value of each label is either a node ID or one of the
	// words "clients" and "nats".
	Connections int `metric:"conn_topology_edges"`
}

// RegisterGauges registers the metrics that combine the values of several components.
func RegisterGauges(r prometheus.Registerer, s GaugeSources) {
	Register(r, s.read)
	Register(r, s.Journal)
	Register(r, s.Webhooks)
	Register(r, s.Presence)
	Register(r, s.Lists)
	Register(r, s.Evacuation)
	r.MustRegister(roundTrips{s.Trips, s.Release})
}

func (s GaugeSources) read() nodeStats {
	cluster := s.Cluster()
	now := nodeStats{
		Info:         nodeInfo{Node: s.Node, Version: s.Version, Engine: s.Engine, One: true},
		Ready:        s.Ready() == nil,
		Draining:     s.Draining() != nil,
		Degraded:     s.Degraded() != "",
		ClockOffset:  s.Clock(),
		Sockets:      s.Sockets(),
		EndBackend:   map[string]bool{s.Backend: true},
		BreaksLost:   s.BreaksLost(),
		MovesPending: s.Pending(),
		Moves:        s.Moved(),
		AlikeLosses:  s.LargestLossGroup(),
		Actors:       s.Actors(),
		Fabric:       s.Fabric(),
		Cluster:      summarizeCluster(cluster),
		NATS:         summarizeNATS(s.NATS(), cluster),
	}
	now.Protocols = maps.Collect(now.Actors.Protocols.All)
	direct := now.Actors.Conns
	for entry, n := range s.Relayed() {
		now.Topology = append(now.Topology, topologyEdge{entry, s.Node, n})
		direct -= n
	}
	now.Topology = append(now.Topology, topologyEdge{"clients", s.Node, max(direct, 0)}, topologyEdge{s.Node, "nats", now.Fabric.LinksUp})
	return now
}
