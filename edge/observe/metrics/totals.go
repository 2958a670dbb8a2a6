package metrics

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"hawser/actors/ports"
	"hawser/edge/observe/traffic"
	"hawser/proto/cause"
)

// Totals returns the counters that the console shows in its charts. The caller must fill in
// the number of open connections. Totals is safe for concurrent use.
func (m *Metrics) Totals() traffic.Totals {
	t := traffic.Totals{Opened: count(m.opened), Received: count(m.readMessages), ReceivedSize: count(m.readBytes),
		Delivered: count(m.deliveries), Written: count(m.writtenBytes),
		Refused: count(slices.Collect(maps.Values(m.refused))...), Closed: make(map[cause.Code]uint64, len(m.closed)),
		APICalls: countAll(m.calls), APIErrors: countAll(m.callErrors), APIPublications: count(m.appPublications),
		HookCalls: countAll(m.hooks), HookErrors: countAll(m.hooksFailed)}
	for code, c := range m.closed {
		t.Closed[code] = count(c)
	}
	for _, reason := range ports.DropReasons {
		if reason != ports.DropClosed { // ignore frames for connections that were already closed
			t.Dropped += count(m.dropped.WithLabelValues(string(reason)))
		}
	}
	trips := read(m.canary).GetHistogram()
	t.Trips, t.TripTime = trips.GetSampleCount(), time.Duration(trips.GetSampleSum()*float64(time.Second))
	return t
}

// count returns the sum of counters.
func count(all ...prometheus.Counter) (n uint64) {
	for _, c := range all {
		n += uint64(read(c).GetCounter().GetValue())
	}
	return n
}

// countAll returns the sum of a vector's counters across all label values.
func countAll(vector *prometheus.CounterVec) (n uint64) {
	counters := make(chan prometheus.Metric)
	go func() { // this goroutine exits before the loop below ends
		defer close(counters)
		vector.Collect(counters)
	}()
	for c := range counters {
		n += uint64(read(c).GetCounter().GetValue())
	}
	return n
}

func read(m prometheus.Metric) *dto.Metric {
	value := new(dto.Metric)
	_ = m.Write(value) // fails only for invalid labels, and New creates valid labels
	return value
}
