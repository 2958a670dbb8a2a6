package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/observe/rtt"
)

// roundTripBuckets holds the upper bounds of the round-trip histogram's buckets.
var roundTripBuckets = []time.Duration{
	time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond,
	200 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second, 10 * time.Second,
}

var roundTripDesc = prometheus.NewDesc("hawser_edge_round_trip_seconds",
	"Round-trip time of pings to clients, in seconds, by release, tenant and client network.", []string{"release", "tenant", "network"}, nil)

// roundTrips reports a histogram of ping round-trip times for each client group. There are at most
// 64 groups.
type roundTrips struct {
	read    func() []rtt.Group
	release string
}

// Describe implements prometheus.Collector.
func (roundTrips) Describe(ch chan<- *prometheus.Desc) { ch <- roundTripDesc }

// Collect implements prometheus.Collector.
func (r roundTrips) Collect(ch chan<- prometheus.Metric) {
	for _, g := range r.read() {
		counts, total, sum := g.Trips.UpTo(roundTripBuckets)
		buckets := make(map[float64]uint64, len(counts))
		for i, n := range counts {
			buckets[roundTripBuckets[i].Seconds()] = n
		}
		ch <- prometheus.MustNewConstHistogram(roundTripDesc, total, sum.Seconds(), buckets, r.release, g.Tenant, g.Network)
	}
}
