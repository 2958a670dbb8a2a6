package metrics

import "github.com/prometheus/client_golang/prometheus"

// These are the conn_topology_edges label values for endpoints that are not hawser nodes.
const (
	clients = "clients"
	nats    = "nats"
)

// collectTopology reports this node's incoming and outgoing connections as graph edges.
// Each edge is reported by exactly one node, so the metrics of all nodes combine into the
// cluster's topology.
func (w *gaugeCollector) collectTopology(ch chan<- prometheus.Metric, now *scrape) {
	edge := func(source, target string, n int) {
		ch <- prometheus.MustNewConstMetric(w.edges, prometheus.GaugeValue, float64(n), source, target)
	}
	self, direct := w.sources.Node, now.actors.Conns
	for entry, n := range w.sources.Relayed() {
		edge(entry, self, n)
		direct -= n
	}
	edge(clients, self, max(direct, 0))
	edge(self, nats, now.fabric.LinksUp)
}
