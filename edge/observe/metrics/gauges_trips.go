package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// tripBounds are those of the buckets of round trips.
var tripBounds = []time.Duration{time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond,
	500 * time.Millisecond, time.Second, 2 * time.Second, 10 * time.Second}

// roundTrips shows how long clients take to answer pings, by group: there are 64 at most.
func (w *watcher) roundTrips(ch chan<- prometheus.Metric) {
	for _, g := range w.sources.Trips() {
		counts, total, sum := g.Trips.UpTo(tripBounds)
		buckets := make(map[float64]uint64, len(counts))
		for i, n := range counts {
			buckets[tripBounds[i].Seconds()] = n
		}
		ch <- prometheus.MustNewConstHistogram(w.trips, total, sum.Seconds(), buckets, w.sources.Release, g.Tenant, g.Network)
	}
}
