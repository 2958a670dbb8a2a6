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

// Totals reads what the console draws as curves, but for the connections. It may be
// called from any goroutine.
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
		if reason != ports.DropClosed { // those had left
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

// countAll returns the sum of all counters of a vector, whatever their labels are.
func countAll(vector *prometheus.CounterVec) (n uint64) {
	counters := make(chan prometheus.Metric)
	go func() { // the loop below ends with it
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
	_ = m.Write(value) // fails for metrics with broken labels only, and New has made these
	return value
}
