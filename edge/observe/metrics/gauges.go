package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/presence"
	"hawser/edge/backend/webhook"
	"hawser/edge/observe/rtt"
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
	Lists                 func() Lists
	Pending, Moved        func() int64 // number of sessions waiting to move to another node, and number that have already moved
	Evacuation            func() Evacuation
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

// RegisterGauges registers the gauges and counters whose values are maintained by other
// packages. The values are read from s on each scrape.
func RegisterGauges(r prometheus.Registerer, s GaugeSources) {
	w := &gaugeCollector{sources: s}
	w.info = prometheus.NewDesc("hawser_node_info", "Always 1. The labels identify the node's ID, version and socket engine.", []string{"node", "version", "engine"}, nil)
	w.backend = prometheus.NewDesc("hawser_edge_end_backend", "Always 1. The \"backend\" label shows how the node diagnoses closed TCP connections. Its value is \"ebpf\" if eBPF is in use, and \"tcp_info\" otherwise.", []string{"backend"}, nil)
	w.edges = prometheus.NewDesc("conn_topology_edges", "Number of open connections from a source to a target. The value of each label is either a node ID or one of the words \"clients\" and \"nats\".", []string{"source", "target"}, nil)
	w.protocols = prometheus.NewDesc("hawser_actors_protocol_connections", "Number of open client connections, by protocol. The \"protocol\" label is \"json\", \"proto\", \"typed\", \"pusher\", \"centrifugo-json\" or \"centrifugo-proto\".", []string{"protocol"}, nil)
	w.trips = prometheus.NewDesc("hawser_edge_round_trip_seconds", "Round-trip time of pings to clients, in seconds, by release, tenant and client network.", []string{"release", "tenant", "network"}, nil)
	w.addGauge("node", "ready", "1 if the node is ready (/readyz succeeds), otherwise 0.", func(*scrape) float64 { return boolToFloat(s.Ready() == nil) })
	w.addGauge("node", "draining", "1 if the node is draining because of a shutdown or an operator's request, otherwise 0.", func(*scrape) float64 { return boolToFloat(s.Draining() != nil) })
	w.addGauge("node", "degraded", "1 if the node is reporting to its clients that it cannot deliver messages, otherwise 0.", func(*scrape) float64 { return boolToFloat(s.Degraded() != "") })
	w.addGauge("node", "clock_offset_seconds", "Offset of this node's clock from the median of all nodes' clocks, in seconds. The value is positive if this node is ahead, and NaN if the offset is unknown.", func(*scrape) float64 { return s.Clock() })
	w.addGauge("edge", "sockets", "Number of open client sockets, including sockets with a handshake in progress.", func(*scrape) float64 { return float64(s.Sockets()) })
	w.add(prometheus.CounterValue, "edge", "breaks_lost_total", "Number of events that the eBPF probe dropped because its buffers were full. An event is either a TCP failure or a request to track a connection.", func(*scrape) float64 { return float64(s.BreaksLost()) })
	w.addActors()
	w.addFabric()
	w.addCluster()
	w.addJournal()
	w.addWebhooks()
	w.addNATS()
	w.addZones()
	w.addPresence()
	w.addLists()
	r.MustRegister(w)
}

// scrape is a snapshot of the values from GaugeSources. One snapshot is taken per
// Prometheus request, so that related values are consistent.
type scrape struct {
	actors   actors.Stats
	fabric   fabric.Stats
	cluster  Cluster
	journal  journal.Stats
	webhooks webhook.Stats
	nats     natsSummary
	presence presence.Stats
	lists    Lists
}

type scrapedMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*scrape) float64
}

// gaugeCollector is a prometheus.Collector that reads its values from GaugeSources.
type gaugeCollector struct {
	sources          GaugeSources
	info             *prometheus.Desc
	backend          *prometheus.Desc
	edges            *prometheus.Desc // see collectTopology
	trips, protocols *prometheus.Desc // see collectRoundTrips
	all              []scrapedMetric
}

func (w *gaugeCollector) add(kind prometheus.ValueType, subsystem, name, help string, value func(*scrape) float64) {
	w.all = append(w.all, scrapedMetric{prometheus.NewDesc(prometheus.BuildFQName("hawser", subsystem, name), help, nil, nil), kind, value})
}

func (w *gaugeCollector) addGauge(subsystem, name, help string, value func(*scrape) float64) {
	w.add(prometheus.GaugeValue, subsystem, name, help, value)
}

func (w *gaugeCollector) addActors() {
	size := func(name, help string, value func(actors.Stats) int) {
		w.addGauge("actors", name, help, func(s *scrape) float64 { return float64(value(s.actors)) })
	}
	size("connections", "Number of open client connections.", func(s actors.Stats) int { return s.Conns })
	size("alive", "Number of connection handlers (actors) that are running or shutting down.", func(s actors.Stats) int { return s.Actors })
	size("sessions", "Number of sessions connected to this node.", func(s actors.Stats) int { return s.Sessions })
	size("users", "Number of users with at least one session on this node.", func(s actors.Stats) int { return s.Users })
	size("channels", "Number of channels with at least one subscriber on this node.", func(s actors.Stats) int { return s.Channels })
	size("backlog_messages", "Number of publications waiting to be delivered to this node's subscribers, summed over all shards (groups of connections).", func(s actors.Stats) int { return s.Backlog })
	size("hot_bytes", "Size of the in-memory cache of recent publications (hot buffers), in bytes. Reconnecting clients recover missed publications from this cache.", func(s actors.Stats) int { return s.HotBytes })
	size("moving_connections", "Number of open connections whose clients have been asked to move to another node.", func(s actors.Stats) int { return s.Moving })
	size("stuck_bytes", "Number of bytes queued for slow clients whose socket buffers are full.", func(s actors.Stats) int { return s.StuckBytes })
}

// Describe implements prometheus.Collector.
func (w *gaugeCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- w.info
	ch <- w.backend
	ch <- w.edges
	ch <- w.trips
	ch <- w.protocols
	for _, m := range w.all {
		ch <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (w *gaugeCollector) Collect(ch chan<- prometheus.Metric) {
	from := w.sources
	ch <- prometheus.MustNewConstMetric(w.info, prometheus.GaugeValue, 1, from.Node, from.Version, from.Engine)
	ch <- prometheus.MustNewConstMetric(w.backend, prometheus.GaugeValue, 1, from.Backend)
	now := &scrape{actors: from.Actors(), fabric: from.Fabric(), cluster: from.Cluster(), journal: from.Journal(), webhooks: from.Webhooks(), presence: from.Presence(), lists: from.Lists()}
	now.nats = summarizeNATS(from.NATS(), now.cluster)
	w.collectTopology(ch, now)
	w.collectRoundTrips(ch)
	for name, n := range now.actors.Protocols.All {
		ch <- prometheus.MustNewConstMetric(w.protocols, prometheus.GaugeValue, float64(n), name)
	}
	for _, m := range w.all {
		ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(now))
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
