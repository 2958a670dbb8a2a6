package testbed

import (
	"strconv"
	"strings"
)

// Metrics holds the series of one server, keyed by name and labels.
type Metrics map[string]float64

// ParseMetrics parses the Prometheus text format.
func ParseMetrics(text string) Metrics {
	all := Metrics{}
	for line := range strings.Lines(text) {
		i := strings.LastIndexByte(line, ' ')
		if value, err := strconv.ParseFloat(strings.TrimSpace(line[i+1:]), 64); i > 0 && line[0] != '#' && err == nil {
			all[line[:i]] = value
		}
	}
	return all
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
