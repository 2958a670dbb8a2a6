package testbed

import (
	"maps"
	"strings"
	"testing"
)

func TestParseMetrics(t *testing.T) {
	const text = `plain 1.5
# TYPE calls_total counter
calls_total{outcome="not found",hook="a"} 2 1700000000000
calls_total{hook="b",outcome="ok"} 3
# TYPE wait histogram
wait_bucket{le="0.5"} 1
wait_bucket{le="+Inf"} 4
wait_sum 7
wait_count 4
`
	want := Metrics{
		`plain`: 1.5,
		`calls_total{hook="a",outcome="not found"}`: 2,
		`calls_total{hook="b",outcome="ok"}`:        3,
		`wait_bucket{le="0.5"}`:                     1,
		`wait_bucket{le="+Inf"}`:                    4,
		`wait_sum`:                                  7,
		`wait_count`:                                4,
	}
	got, err := ParseMetrics(strings.NewReader(text))
	if err != nil || !maps.Equal(got, want) || got.Sum("calls_total") != 5 {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if got, err := ParseMetrics(strings.NewReader(text + "calls_tot")); err == nil {
		t.Errorf("a response that is cut off: got %v, want an error", got)
	}
}
