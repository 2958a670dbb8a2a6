package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/regions/identity"
	"hawser/cluster/regions/mesh"
)

// linkCollector collects metrics that have one series for each linked region.
type linkCollector[S any] struct {
	stats   func() []S
	region  func(S) string
	metrics []linkMetric[S]
}

type linkMetric[S any] struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(S) float64
}

func (c *linkCollector[S]) add(kind prometheus.ValueType, name, help string, read func(S) float64) {
	c.metrics = append(c.metrics, linkMetric[S]{prometheus.NewDesc("hawser_region_"+name, help, []string{"region"}, nil), kind, read})
}

// Describe implements prometheus.Collector.
func (c *linkCollector[S]) Describe(out chan<- *prometheus.Desc) {
	for _, m := range c.metrics {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c *linkCollector[S]) Collect(out chan<- prometheus.Metric) {
	for _, s := range c.stats() {
		for _, m := range c.metrics {
			out <- prometheus.MustNewConstMetric(m.desc, m.kind, m.read(s), c.region(s))
		}
	}
}

// RegisterRegions registers the metrics of the links to other regions.
func RegisterRegions(r prometheus.Registerer, stats func() []mesh.Stats, rejected func() uint64) {
	c := &linkCollector[mesh.Stats]{stats: stats, region: func(s mesh.Stats) string { return s.Region }}
	const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue
	c.add(gauge, "link_up", "1 if this node can reach at least one node of a linked region, and 0 otherwise.",
		func(s mesh.Stats) float64 { return float64(min(s.Reachable, 1)) })
	c.add(gauge, "reachable_nodes", "Number of nodes in a linked region that respond to this node's canary.",
		func(s mesh.Stats) float64 { return float64(s.Reachable) })
	c.add(gauge, "round_trip_seconds", "Latest round-trip time of the canary to a linked region, in seconds. It is 0 while the link is down.",
		func(s mesh.Stats) float64 { return s.RoundTrip.Seconds() })
	c.add(gauge, "summary_age_seconds", "Time since this node last received a summary from the leader of a linked region, in seconds.",
		func(s mesh.Stats) float64 { return s.SummaryAge.Seconds() })
	c.add(gauge, "streams", "Number of open byte streams between this node and a linked region.",
		func(s mesh.Stats) float64 { return float64(s.Streams) })
	c.add(counter, "sent_bytes_total", "Size of the messages that this node sent to a linked region, in bytes.",
		func(s mesh.Stats) float64 { return float64(s.SentBytes) })
	c.add(counter, "received_bytes_total", "Size of the messages that this node received from a linked region, in bytes.",
		func(s mesh.Stats) float64 { return float64(s.ReceivedBytes) })
	c.add(counter, "refused_total", "Number of messages, requests and streams for a linked region that this node refused because a queue was full.",
		func(s mesh.Stats) float64 { return float64(s.Refused) })
	c.add(counter, "dropped_total", "Number of messages from a linked region that this node discarded because a queue was full or the message was invalid.",
		func(s mesh.Stats) float64 { return float64(s.Dropped) })
	c.add(counter, "resets_total", "Number of times that a node of a linked region became unreachable or messages between that node and this node were lost.",
		func(s mesh.Stats) float64 { return float64(s.Resets) })
	r.MustRegister(c, prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "hawser_region_rejected_total",
		Help: "Number of connections to region.listen that were rejected because of a failed handshake, an unknown link or an invalid token."},
		func() float64 { return float64(rejected()) }))
}

// RegisterRegionTenants registers the metrics of the comparison of tenants with the linked regions.
func RegisterRegionTenants(r prometheus.Registerer, stats func() []identity.Stats) {
	c := &linkCollector[identity.Stats]{stats: stats, region: func(s identity.Stats) string { return s.Region }}
	c.add(prometheus.GaugeValue, "tenants_differing", "Number of tenants that are not shared with a linked region because their registrations differ.",
		func(s identity.Stats) float64 { return float64(s.Differing) })
	c.add(prometheus.CounterValue, "tenants_fetch_errors_total", "Number of failed attempts to fetch the registered tenants of a reachable region.",
		func(s identity.Stats) float64 { return float64(s.FetchErrors) })
	r.MustRegister(c)
}
