package metrics

import "github.com/prometheus/client_golang/prometheus"

// Names of ends of edges that are no nodes.
const (
	clients = "clients"
	nats    = "nats"
)

// topology shows what leads to this node, and from it. All nodes together are the
// picture: each edge is on one of them only.
func (w *watcher) topology(ch chan<- prometheus.Metric, now *scrape) {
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
