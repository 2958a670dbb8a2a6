package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// roundTripBuckets holds the upper bounds of the round-trip histogram's buckets.
var roundTripBuckets = []time.Duration{time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond,
	500 * time.Millisecond, time.Second, 2 * time.Second, 10 * time.Second}

// collectRoundTrips reports a histogram of ping round-trip times for each client group.
// There are at most 64 groups.
func (w *gaugeCollector) collectRoundTrips(ch chan<- prometheus.Metric) {
	for _, g := range w.sources.Trips() {
		counts, total, sum := g.Trips.UpTo(roundTripBuckets)
		buckets := make(map[float64]uint64, len(counts))
		for i, n := range counts {
			buckets[roundTripBuckets[i].Seconds()] = n
		}
		ch <- prometheus.MustNewConstHistogram(w.trips, total, sum.Seconds(), buckets, w.sources.Release, g.Tenant, g.Network)
	}
}
