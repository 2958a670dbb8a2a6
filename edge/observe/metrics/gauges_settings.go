package metrics

import "github.com/prometheus/client_golang/prometheus"

// Settings lists the configuration keys that need an operator's attention.
type Settings struct {
	Different      map[string][]string // by node ID; empty unless this node is the leader
	PendingRestart []string
}

// RegisterSettings registers the metrics about the configuration. They are read on each scrape.
func RegisterSettings(r prometheus.Registerer, read func() Settings) {
	r.MustRegister(settingsCollector{
		read: read,
		differs: prometheus.NewDesc("hawser_cluster_setting_differs",
			"1 for each setting that must be equal on all nodes, but in which the given node differs from the others. Only the leader reports this metric.",
			[]string{"node", "setting"}, nil),
		pending: prometheus.NewDesc("hawser_node_setting_pending_restart",
			"1 for each changed setting that the last reload could not apply, because it requires a restart.",
			[]string{"setting"}, nil),
	})
}

type settingsCollector struct {
	read             func() Settings
	differs, pending *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c settingsCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.differs
	out <- c.pending
}

// Collect implements prometheus.Collector.
func (c settingsCollector) Collect(out chan<- prometheus.Metric) {
	s := c.read()
	for node, keys := range s.Different {
		for _, key := range keys {
			out <- prometheus.MustNewConstMetric(c.differs, prometheus.GaugeValue, 1, node, key)
		}
	}
	for _, key := range s.PendingRestart {
		out <- prometheus.MustNewConstMetric(c.pending, prometheus.GaugeValue, 1, key)
	}
}
