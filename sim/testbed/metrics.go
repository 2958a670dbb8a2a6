package testbed

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Metrics holds the series of one server. A key has the form name{a="1",b="2"}, with sorted labels.
type Metrics map[string]float64

// ParseMetrics parses the Prometheus text format.
func ParseMetrics(r io.Reader) (Metrics, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(r)
	if err != nil {
		return nil, err
	}
	samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, slices.Collect(maps.Values(families))...)
	all := make(Metrics, len(samples))
	for _, s := range samples {
		all[seriesKey(s.Metric)] = float64(s.Value)
	}
	return all, err
}

func seriesKey(m model.Metric) string {
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if name != model.MetricNameLabel {
			labels = append(labels, fmt.Sprintf("%s=%q", name, m[name]))
		}
	}
	key := string(m[model.MetricNameLabel])
	if len(labels) > 0 {
		key += "{" + strings.Join(labels, ",") + "}"
	}
	return key
}

// Sum returns the sum of a metric's series.
func (m Metrics) Sum(name string) (sum float64) {
	for series, value := range m {
		if series == name || strings.HasPrefix(series, name+"{") {
			sum += value
		}
	}
	return sum
}
