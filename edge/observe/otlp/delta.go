package otlp

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	otlpv1 "hawser/proto/otlp/v1"
)

// baseline holds the cumulative value of each metric series as of the last export. It is
// immutable once built.
type baseline map[string]total

// total is the cumulative value of a counter or histogram at one time.
type total struct {
	start, time uint64 // nanoseconds since 1970
	sum         float64
	count       uint64   // histograms only
	buckets     []uint64 // histograms only
}

// subtractFrom converts cumulative metrics to delta temporality in place. It returns their
// cumulative values as the next baseline. Gauges are unchanged. Summaries are removed,
// because OTLP has no delta form for them.
func (b baseline) subtractFrom(metrics []*otlpv1.Metric) (deltas []*otlpv1.Metric, next baseline) {
	next = make(baseline, len(b))
	for _, m := range metrics {
		if sum := m.GetSum(); sum != nil {
			sum.AggregationTemporality = otlpv1.Temporality_TEMPORALITY_DELTA
			for _, p := range sum.DataPoints {
				key := seriesKey(m.Name, p.Attributes)
				next[key] = total{start: p.StartTimeUnixNano, time: p.TimeUnixNano, sum: p.GetAsDouble()}
				d := next[key].increaseSince(b[key])
				p.StartTimeUnixNano, p.AsDouble, p.Exemplars = d.start, proto.Float64(d.sum), dropExemplarsBefore(p.Exemplars, d.start)
			}
		}
		if histogram := m.GetHistogram(); histogram != nil {
			histogram.AggregationTemporality = otlpv1.Temporality_TEMPORALITY_DELTA
			for _, p := range histogram.DataPoints {
				key := seriesKey(m.Name, p.Attributes)
				next[key] = total{start: p.StartTimeUnixNano, time: p.TimeUnixNano, sum: p.GetSum(), count: p.Count, buckets: p.BucketCounts}
				d := next[key].increaseSince(b[key])
				p.StartTimeUnixNano, p.Sum, p.Count, p.BucketCounts = d.start, proto.Float64(d.sum), d.count, d.buckets
				p.Exemplars = dropExemplarsBefore(p.Exemplars, d.start)
			}
		}
	}
	return slices.DeleteFunc(metrics, func(m *otlpv1.Metric) bool { return m.GetSummary() != nil }), next
}

// increaseSince returns the increase from the earlier total to t. If the series is new or was
// reset, it returns the full value of t.
func (t total) increaseSince(before total) total {
	if before.time == 0 {
		return t
	}
	reset := t.start != before.start || t.sum < before.sum || t.count < before.count || len(t.buckets) != len(before.buckets)
	t.start = max(t.start, before.time)
	if reset {
		return t
	}
	t.sum, t.count, t.buckets = t.sum-before.sum, t.count-before.count, slices.Clone(t.buckets)
	for i, n := range before.buckets {
		t.buckets[i] -= min(n, t.buckets[i])
	}
	return t
}

// seriesKey returns a unique key for a series. It relies on Prometheus sorting the labels
// by name.
func seriesKey(name string, labels []*otlpv1.KeyValue) string {
	var key strings.Builder
	key.WriteString(name)
	for _, l := range labels {
		key.WriteString("," + l.Key + "=" + strconv.Quote(l.Value.GetStringValue()))
	}
	return key.String()
}

func dropExemplarsBefore(all []*otlpv1.Exemplar, start uint64) []*otlpv1.Exemplar {
	return slices.DeleteFunc(all, func(e *otlpv1.Exemplar) bool { return e.TimeUnixNano < start })
}
