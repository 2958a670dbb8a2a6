package otlp

import (
	"encoding/hex"
	"math"
	"time"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	otlpv1 "hawser/proto/otlp/v1"
)

// convertMetrics converts Prometheus metrics to OTLP, preserving their names and labels.
// The "began" argument is the process start time, which is used for counters that lack a
// creation time.
func convertMetrics(families []*dto.MetricFamily, began, now time.Time) []*otlpv1.Metric {
	s := &scrape{began: unixNanos(began), now: unixNanos(now)}
	var all []*otlpv1.Metric
	for _, f := range families {
		m := &otlpv1.Metric{Name: f.GetName(), Description: f.GetHelp(), Unit: unitOf(f.GetName())}
		switch f.GetType() {
		case dto.MetricType_COUNTER:
			m.Data = &otlpv1.Metric_Sum{Sum: &otlpv1.Sum{IsMonotonic: true, AggregationTemporality: otlpv1.Temporality_TEMPORALITY_CUMULATIVE,
				DataPoints: convertPoints(f, s.counterPoint)}}
		case dto.MetricType_GAUGE:
			m.Data = &otlpv1.Metric_Gauge{Gauge: &otlpv1.Gauge{DataPoints: convertPoints(f, s.gaugePoint)}}
		case dto.MetricType_HISTOGRAM:
			m.Data = &otlpv1.Metric_Histogram{Histogram: &otlpv1.Histogram{AggregationTemporality: otlpv1.Temporality_TEMPORALITY_CUMULATIVE,
				DataPoints: convertPoints(f, s.histogramPoint)}}
		case dto.MetricType_SUMMARY:
			m.Data = &otlpv1.Metric_Summary{Summary: &otlpv1.Summary{DataPoints: convertPoints(f, s.summaryPoint)}}
		default:
			continue // the node does not register any other metric types
		}
		all = append(all, m)
	}
	return all
}

func convertPoints[P any](f *dto.MetricFamily, point func(*dto.Metric) P) []P {
	all := make([]P, len(f.Metric))
	for i, m := range f.Metric {
		all[i] = point(m)
	}
	return all
}

// scrape converts the metrics gathered at one instant to OTLP data points.
type scrape struct{ began, now uint64 }

func (s *scrape) counterPoint(m *dto.Metric) *otlpv1.NumberPoint {
	p := s.numberPoint(m, m.Counter.GetValue())
	p.StartTimeUnixNano = s.startTime(m.Counter)
	if e := m.Counter.GetExemplar(); e != nil {
		p.Exemplars = []*otlpv1.Exemplar{convertExemplar(e)}
	}
	return p
}

func (s *scrape) gaugePoint(m *dto.Metric) *otlpv1.NumberPoint {
	return s.numberPoint(m, m.Gauge.GetValue())
}

func (s *scrape) numberPoint(m *dto.Metric, value float64) *otlpv1.NumberPoint {
	return &otlpv1.NumberPoint{TimeUnixNano: s.now, AsDouble: proto.Float64(value), Attributes: convertLabels(m.Label)}
}

// histogramPoint converts a histogram. Prometheus buckets are cumulative, whereas each OTLP
// bucket counts only the values between two bounds.
func (s *scrape) histogramPoint(m *dto.Metric) *otlpv1.HistogramPoint {
	h := m.Histogram
	p := &otlpv1.HistogramPoint{StartTimeUnixNano: s.startTime(h), TimeUnixNano: s.now, Count: h.GetSampleCount(),
		Sum: proto.Float64(h.GetSampleSum()), Attributes: convertLabels(m.Label)}
	var below uint64
	for _, b := range h.Bucket {
		if b.Exemplar != nil {
			p.Exemplars = append(p.Exemplars, convertExemplar(b.Exemplar))
		}
		if math.IsInf(b.GetUpperBound(), 1) {
			continue
		}
		p.ExplicitBounds = append(p.ExplicitBounds, b.GetUpperBound())
		p.BucketCounts = append(p.BucketCounts, b.GetCumulativeCount()-below)
		below = b.GetCumulativeCount()
	}
	p.BucketCounts = append(p.BucketCounts, h.GetSampleCount()-below)
	return p
}

func (s *scrape) summaryPoint(m *dto.Metric) *otlpv1.SummaryPoint {
	p := &otlpv1.SummaryPoint{StartTimeUnixNano: s.startTime(m.Summary), TimeUnixNano: s.now, Count: m.Summary.GetSampleCount(),
		Sum: m.Summary.GetSampleSum(), Attributes: convertLabels(m.Label)}
	for _, q := range m.Summary.Quantile {
		p.QuantileValues = append(p.QuantileValues, &otlpv1.SummaryPoint_Quantile{Quantile: q.GetQuantile(), Value: q.GetValue()})
	}
	return p
}

// startTime returns the creation time of m, or the process start time if m has none.
func (s *scrape) startTime(m interface{ GetCreatedTimestamp() *timestamppb.Timestamp }) uint64 {
	if at := m.GetCreatedTimestamp(); at != nil {
		return unixNanos(at.AsTime())
	}
	return s.began
}

func convertLabels(all []*dto.LabelPair) []*otlpv1.KeyValue {
	list := make([]*otlpv1.KeyValue, len(all))
	for i, l := range all {
		list[i] = stringAttr(l.GetName(), l.GetValue())
	}
	return list
}

// convertExemplar converts a Prometheus exemplar, which stores the trace ID and span ID in its
// labels.
func convertExemplar(e *dto.Exemplar) *otlpv1.Exemplar {
	x := &otlpv1.Exemplar{AsDouble: proto.Float64(e.GetValue()), TimeUnixNano: unixNanos(e.GetTimestamp().AsTime())}
	for _, l := range e.Label {
		id, err := hex.DecodeString(l.GetValue())
		switch {
		case err == nil && l.GetName() == "trace_id":
			x.TraceId = id
		case err == nil && l.GetName() == "span_id":
			x.SpanId = id
		default:
			x.FilteredAttributes = append(x.FilteredAttributes, stringAttr(l.GetName(), l.GetValue()))
		}
	}
	return x
}

// stringAttr returns a string attribute. Like intAttr, it makes a single allocation. This
// matters because several attributes are created for every lost connection.
func stringAttr(key, value string) *otlpv1.KeyValue {
	a := new(struct {
		attribute otlpv1.KeyValue
		value     otlpv1.AnyValue
		text      otlpv1.AnyValue_StringValue
	})
	a.text.StringValue = value
	a.value.Value, a.attribute.Key, a.attribute.Value = &a.text, key, &a.value
	return &a.attribute
}

func intAttr(key string, value int64) *otlpv1.KeyValue {
	a := new(struct {
		attribute otlpv1.KeyValue
		value     otlpv1.AnyValue
		number    otlpv1.AnyValue_IntValue
	})
	a.number.IntValue = value
	a.value.Value, a.attribute.Key, a.attribute.Value = &a.number, key, &a.value
	return &a.attribute
}

func unixNanos(t time.Time) uint64 { return uint64(t.UnixNano()) }
