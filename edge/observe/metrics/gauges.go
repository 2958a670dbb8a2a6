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

// This file has the metrics of a node that are read from its parts at each scrape.
// Those that are counted as things happen are in edge/observe/metrics. METRICS.md there lists
// all. The package has no goroutines.

// GaugeSources are what the gauges are read from, at each scrape.
type GaugeSources struct {
	Actors                func() actors.Stats
	Fabric                func() fabric.Stats
	Sockets               func() int            // of clients, handshakes included
	Relayed               func() map[string]int // connections that came by another node, by its id
	Cluster               func() Cluster
	Journal               func() journal.Stats // all zero where no accounts are kept
	Webhooks              func() webhook.Stats // all zero where none are sent
	NATS                  func() *api.NATS     // nil while it is not known
	Presence              func() presence.Stats
	Lists                 func() Lists
	Pending, Moved        func() int64 // sessions that the node has to move, and has moved
	Evacuation            func() Evacuation
	Trips                 func() []rtt.Group
	Alike                 func() int64 // clients of all nodes that were lost in the same way
	Ready, Drains         func() error
	Degraded              func() string  // why clients are told so, "" for not
	Clock                 func() float64 // seconds ahead of the other nodes
	Backend               string         // what tells how connections end
	BreaksLost            func() uint64  // that it has not seen
	Node, Version, Engine string         // labels of hawser_node_info
	Release               string         // as the nodes compare it
}

// RegisterGauges registers the gauges and counters that other packages keep. edge/observe/metrics
// cannot: it knows neither actors nor fabric.
func RegisterGauges(r prometheus.Registerer, s GaugeSources) {
	w := &watcher{sources: s}
	w.info = prometheus.NewDesc("hawser_node_info", "Always 1; the labels say what this node is.", []string{"node", "version", "engine"}, nil)
	w.backend = prometheus.NewDesc("hawser_edge_end_backend", "Always 1; the label says what tells how connections end: tcp_info, or ebpf beside it.", []string{"backend"}, nil)
	w.edges = prometheus.NewDesc("conn_topology_edges", "Connections from a source to a target: clients, nodes, and nats.", []string{"source", "target"}, nil)
	w.trips = prometheus.NewDesc("hawser_edge_round_trip_seconds", "Time from a ping to a client's answer, in seconds, by tenant and network.", []string{"release", "tenant", "network"}, nil)
	w.gauge("node", "ready", "1 while /readyz is green.", func(*scrape) float64 { return yes(s.Ready() == nil) })
	w.gauge("node", "draining", "1 while the node drains, as its process ends or an operator said so.", func(*scrape) float64 { return yes(s.Drains() != nil) })
	w.gauge("node", "degraded", "1 while clients are told that this node cannot deliver.", func(*scrape) float64 { return yes(s.Degraded() != "") })
	w.gauge("node", "clock_offset_seconds", "How far this node's clock is ahead of the middle of all nodes' clocks; NaN while it is not known.", func(*scrape) float64 { return s.Clock() })
	w.gauge("edge", "sockets", "Client sockets, handshakes included.", func(*scrape) float64 { return float64(s.Sockets()) })
	w.add(prometheus.CounterValue, "edge", "breaks_lost_total", "Breaks of TCP connections, and connections waiting for one, that eBPF had no room for.", func(*scrape) float64 { return float64(s.BreaksLost()) })
	w.actors()
	w.fabric()
	w.cluster()
	w.journal()
	w.webhooks()
	w.nats()
	w.zones()
	w.presence()
	w.lists()
	r.MustRegister(w)
}

// scrape is one reading of all sources, so that its numbers belong together.
type scrape struct {
	actors   actors.Stats
	fabric   fabric.Stats
	cluster  Cluster
	journal  journal.Stats
	webhooks webhook.Stats
	nats     servers
	presence presence.Stats
	lists    Lists
}

type watched struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*scrape) float64
}

// watcher is a prometheus.Collector over sources.
type watcher struct {
	sources GaugeSources
	info    *prometheus.Desc
	backend *prometheus.Desc
	edges   *prometheus.Desc // see topology
	trips   *prometheus.Desc // see roundTrips
	all     []watched
}

func (w *watcher) add(kind prometheus.ValueType, room, name, help string, value func(*scrape) float64) {
	w.all = append(w.all, watched{prometheus.NewDesc(prometheus.BuildFQName("hawser", room, name), help, nil, nil), kind, value})
}

func (w *watcher) gauge(room, name, help string, value func(*scrape) float64) {
	w.add(prometheus.GaugeValue, room, name, help, value)
}

func (w *watcher) counter(name, help string, value func(fabric.Stats) uint64) {
	w.add(prometheus.CounterValue, "fabric", name, help, func(s *scrape) float64 { return float64(value(s.fabric)) })
}

func (w *watcher) level(name, help string, value func(fabric.Stats) int) {
	w.gauge("fabric", name, help, func(s *scrape) float64 { return float64(value(s.fabric)) })
}

func (w *watcher) actors() {
	size := func(name, help string, value func(actors.Stats) int) {
		w.gauge("actors", name, help, func(s *scrape) float64 { return float64(value(s.actors)) })
	}
	size("connections", "Connections that are up.", func(s actors.Stats) int { return s.Conns })
	size("alive", "Actors of connections that have not stopped.", func(s actors.Stats) int { return s.Actors })
	size("sessions", "Sessions with a connection.", func(s actors.Stats) int { return s.Sessions })
	size("users", "Users with a session.", func(s actors.Stats) int { return s.Users })
	size("channels", "Channels with a local subscriber.", func(s actors.Stats) int { return s.Channels })
	size("backlog_messages", "Publications waiting for shards.", func(s actors.Stats) int { return s.Backlog })
	size("hot_bytes", "Bytes of publications kept for clients that come back.", func(s actors.Stats) int { return s.HotBytes })
	size("moving_connections", "Connections that were asked to move to another node.", func(s actors.Stats) int { return s.Moving })
	size("stuck_bytes", "Bytes waiting behind full sockets, for clients that read slowly.", func(s actors.Stats) int { return s.StuckBytes })
}

func (w *watcher) fabric() {
	w.counter("messages_in_total", "Messages received from NATS.", func(s fabric.Stats) uint64 { return s.MessagesIn })
	w.counter("bytes_in_total", "Payload bytes received from NATS.", func(s fabric.Stats) uint64 { return s.BytesIn })
	w.counter("dropped_total", "Messages lost because this node read NATS too slowly.", func(s fabric.Stats) uint64 { return s.Dropped })
	w.counter("foreign_total", "Messages ignored because their subject is not one of ours.", func(s fabric.Stats) uint64 { return s.ForeignMessages })
	w.counter("stray_total", "Messages published to hw.fire of a channel with history, or to hw.pub of one without, and passed on by this node.", func(s fabric.Stats) uint64 { return s.StrayMessages })
	w.counter("published_total", "Messages given to NATS.", func(s fabric.Stats) uint64 { return s.Published })
	w.counter("publishes_refused_total", "Publishes answered with an error.", func(s fabric.Stats) uint64 { return s.PublishesRefused })
	w.counter("publishes_lost_total", "Publishes lost as the connection to NATS broke.", func(s fabric.Stats) uint64 { return s.PublishesLost })
	w.counter("request_timeouts_total", "Requests that no service answered in time.", func(s fabric.Stats) uint64 { return s.RequestTimeouts })
	w.counter("requests_refused_total", "Requests refused because too many were in flight.", func(s fabric.Stats) uint64 { return s.RequestsRefused })
	w.counter("late_replies_total", "Answers that came after their request had timed out.", func(s fabric.Stats) uint64 { return s.LateReplies })
	w.counter("gone_answers_total", "Direct messages answered gone by this node.", func(s fabric.Stats) uint64 { return s.GoneAnswers })
	w.counter("verdicts_dropped_total", "Direct messages left without a gone answer, for lack of room.", func(s fabric.Stats) uint64 { return s.VerdictsDropped })
	w.counter("reconnects_total", "Reconnects of the node's connections to NATS.", func(s fabric.Stats) uint64 { return s.Reconnects })
	w.counter("interests_refused_total", "Channels refused over the limit of interests.", func(s fabric.Stats) uint64 { return s.InterestsRefused })
	w.history()
	w.level("pending_publishes", "Messages waiting for the control connection.", func(s fabric.Stats) int { return s.PendingPublishes })
	w.level("requests_in_flight", "Requests waiting for an answer.", func(s fabric.Stats) int { return s.RequestsInFlight })
	w.level("connections", "Connections to NATS.", func(s fabric.Stats) int { return s.Links })
	w.level("connections_up", "Connections to NATS that are up.", func(s fabric.Stats) int { return s.LinksUp })
	w.level("interests", "Channels subscribed to on NATS, lingering ones included.", func(s fabric.Stats) int { return s.Interests })
	w.level("lingering", "Channels subscribed to without a local subscriber.", func(s fabric.Stats) int { return s.Lingering })
	w.level("pending_messages", "Messages waiting in the fullest queue from NATS.", func(s fabric.Stats) int { return s.PendingMessages })
}

// Describe implements prometheus.Collector.
func (w *watcher) Describe(ch chan<- *prometheus.Desc) {
	ch <- w.info
	ch <- w.backend
	ch <- w.edges
	ch <- w.trips
	for _, m := range w.all {
		ch <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (w *watcher) Collect(ch chan<- prometheus.Metric) {
	from := w.sources
	ch <- prometheus.MustNewConstMetric(w.info, prometheus.GaugeValue, 1, from.Node, from.Version, from.Engine)
	ch <- prometheus.MustNewConstMetric(w.backend, prometheus.GaugeValue, 1, from.Backend)
	now := &scrape{actors: from.Actors(), fabric: from.Fabric(), cluster: from.Cluster(), journal: from.Journal(), webhooks: from.Webhooks(), presence: from.Presence(), lists: from.Lists()}
	now.nats = serversOf(from.NATS(), now.cluster)
	w.topology(ch, now)
	w.roundTrips(ch)
	for _, m := range w.all {
		ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(now))
	}
}

// history watches what the fabric does for channels with history.
func (w *watcher) history() {
	w.counter("history_heals_total", "Reads of a stream for publications missing on a live channel.", func(s fabric.Stats) uint64 { return s.Heals })
	w.counter("history_healed_total", "Publications that were missing on a live channel and were read from its stream.", func(s fabric.Stats) uint64 { return s.Healed })
	w.counter("history_lost_total", "Times that a channel lost publications for good, and its clients were told.", func(s fabric.Stats) uint64 { return s.LostChannels })
	w.counter("history_known_total", "Live publications dropped since they had been delivered before.", func(s fabric.Stats) uint64 { return s.KnownPublications })
	w.counter("history_held_dropped_total", "Live publications dropped while they waited for others; read again.", func(s fabric.Stats) uint64 { return s.HeldDropped })
	w.counter("history_checks_total", "Comparisons of a channel with its stream.", func(s fabric.Stats) uint64 { return s.HistoryChecks })
	w.counter("history_fetches_total", "Reads of what a client missed.", func(s fabric.Stats) uint64 { return s.Fetches })
	w.counter("history_fetches_refused_total", "Reads of what a client missed refused because too many waited.", func(s fabric.Stats) uint64 { return s.FetchesRefused })
	w.counter("history_fetches_unproven_total", "Reads of what a client missed answered not recovered.", func(s fabric.Stats) uint64 { return s.FetchesUnproven })
	w.counter("history_pages_total", "Pages of history that clients asked NATS for.", func(s fabric.Stats) uint64 { return s.HistoryPages })
	w.counter("stream_reads_total", "Requests to streams.", func(s fabric.Stats) uint64 { return s.StreamReads })
	w.counter("stream_read_errors_total", "Requests to streams without a whole answer.", func(s fabric.Stats) uint64 { return s.StreamReadErrors })
	w.counter("ack_timeouts_total", "Publications to streams that were not acknowledged in time.", func(s fabric.Stats) uint64 { return s.AckTimeouts })
	w.level("history_classes", "Channel rules with history.", func(s fabric.Stats) int { return s.HistoryClasses })
	w.level("history_classes_usable", "Channel rules with history whose stream works.", func(s fabric.Stats) int { return s.HistoryUsable })
	w.level("history_fetches_pending", "Reads of what a client missed without an answer yet.", func(s fabric.Stats) int { return s.FetchesPending })
	w.counter("asks_refused_total", "Questions to other nodes over the limit.", func(s fabric.Stats) uint64 { return s.AsksRefused })
	w.level("acks_pending", "Publications to streams without an acknowledgement yet.", func(s fabric.Stats) int { return s.AcksPending })
}
