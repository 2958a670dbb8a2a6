package otlp

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	otlpv1 "hawser/proto/otlp/v1"
)

// TestDelta verifies that consecutive exports add up to the totals, even after a failed
// export or a series reset.
func TestDelta(t *testing.T) {
	registry := prometheus.NewRegistry()
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "a_total"}, []string{"kind"})
	gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "b"})
	histogram := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "c_seconds", Buckets: []float64{1}})
	registry.MustRegister(counter, gauge, histogram, prometheus.NewSummary(prometheus.SummaryOpts{Name: "d_seconds"}))
	collector := newCollector(t)
	var down atomic.Bool
	collector.refuse = func(w http.ResponseWriter) bool {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
		return false
	}
	s := New(Config{Delta: true}, Deps{Gatherer: registry, Recorder: new(counted), Report: func(Signal, error) {}})
	c := &client{exporter: Exporter{URL: collector.URL + "/v1/metrics"}}
	defer c.close()
	var exported baseline
	export := func() (sum *otlpv1.Sum, level float64, h *otlpv1.HistogramPoint) {
		t.Helper()
		exported = s.sendMetrics(t.Context(), c, exported)
		all := (<-collector.metrics).ResourceMetrics[0].ScopeMetrics[0].Metrics
		if len(all) != 3 || all[0].GetSum().AggregationTemporality != otlpv1.Temporality_TEMPORALITY_DELTA ||
			all[2].GetHistogram().AggregationTemporality != otlpv1.Temporality_TEMPORALITY_DELTA {
			t.Fatalf("got %v, want delta temporality and no summary", all)
		}
		return all[0].GetSum(), all[1].GetGauge().DataPoints[0].GetAsDouble(), all[2].GetHistogram().DataPoints[0]
	}

	counter.WithLabelValues("x").Add(3)
	gauge.Set(7)
	histogram.(prometheus.ExemplarObserver).ObserveWithExemplar(0.5, prometheus.Labels{"span_id": "b7ad6b7169203331"})
	first, _, h := export()
	if first.DataPoints[0].GetAsDouble() != 3 || h.Count != 1 || len(h.Exemplars) != 1 {
		t.Errorf("first export: got %v and %v", first, h)
	}

	counter.WithLabelValues("x").Add(2)
	down.Store(true)
	exported = s.sendMetrics(t.Context(), c, exported)
	down.Store(false)
	counter.WithLabelValues("x").Add(4)
	counter.WithLabelValues("y").Add(1)
	histogram.Observe(5)
	second, level, h := export()
	if x, y := second.DataPoints[0], second.DataPoints[1]; x.GetAsDouble() != 6 || y.GetAsDouble() != 1 || x.StartTimeUnixNano != first.DataPoints[0].TimeUnixNano {
		t.Errorf("after a failed export: got %v, want 6 since the first export, and 1", second)
	}
	if level != 7 || h.Count != 1 || h.GetSum() != 5 || !slices.Equal(h.BucketCounts, []uint64{0, 1}) || len(h.Exemplars) != 0 {
		t.Errorf("got the gauge %v and the histogram %v", level, h)
	}

	counter.Reset()
	counter.WithLabelValues("x").Add(2)
	if third, _, h := export(); third.DataPoints[0].GetAsDouble() != 2 || h.Count != 0 {
		t.Errorf("after a reset: got %v and %v", third, h)
	}
}
