package fleet

import (
	"math"
	"testing"
	"time"

	"hawser/proto/latency"
)

func TestDice_Moments(t *testing.T) {
	d := newDice(3, "test")
	const draws = 40_000
	for _, c := range []struct {
		name           string
		draw           func() int
		mean, variance float64
	}{
		{"poisson 0.3", func() int { return d.poisson(0.3) }, 0.3, 0.3},
		{"poisson 20", func() int { return d.poisson(20) }, 20, 20},
		{"poisson 900", func() int { return d.poisson(900) }, 900, 900},
		{"binomial few", func() int { return d.binomial(10, 0.1) }, 1, 0.9},
		{"binomial rare", func() int { return d.binomial(100_000, 1e-5) }, 1, 1},
		{"binomial many", func() int { return d.binomial(10_000, 0.2) }, 2000, 1600},
		{"binomial often", func() int { return d.binomial(20, 0.9) }, 18, 1.8},
	} {
		sum, squares := 0.0, 0.0
		for range draws {
			x := float64(c.draw())
			sum += x
			squares += x * x
		}
		mean := sum / draws
		near(t, c.name+" mean", mean, c.mean, 5*math.Sqrt(c.variance/draws)/c.mean)
		near(t, c.name+" variance", squares/draws-mean*mean, c.variance, 0.06)
	}
}

// TestTable_Split verifies that the parts add up to the total and that indexes with zero
// weight receive nothing. Both large and small counts must be distributed according to the
// weights.
func TestTable_Split(t *testing.T) {
	d := newDice(5, "test")
	weights := []float64{0, 1, 0, 3, 4, 0}
	var table table
	table.set(len(weights), func(i int) float64 { return weights[i] })
	for _, count := range []int{1, 2, 13, 1000} {
		got := make([]int, len(weights))
		const rounds = 4000
		for range rounds {
			sum := 0
			table.split(d, count, func(i, n int) { got[i] += n; sum += n })
			if sum != count {
				t.Fatalf("%d were split into %d", count, sum)
			}
		}
		for i, w := range weights {
			want := w / 8 * float64(count) * rounds
			near(t, "part", float64(got[i]), want, 6/math.Sqrt(max(want, 1)))
		}
	}
}

func TestLatencies_Quantile(t *testing.T) {
	var l latency.Histogram
	for us := range 100_000 {
		l.Add(time.Duration(us)*time.Microsecond, 1)
	}
	for _, q := range []float64{0.01, 0.5, 0.99, 0.999} {
		near(t, "quantile", float64(l.Quantile(q).Microseconds()), q*100_000, 0.017)
	}
	if l.Quantile(1) != l.Max() || (&latency.Histogram{}).Quantile(0.5) != 0 {
		t.Error("want the top as the last quantile, and 0 of nothing")
	}
}

// TestCohorts verifies that cohorts are returned in time order, with ties in insertion
// order.
func TestCohorts(t *testing.T) {
	d := newDice(1, "test")
	var q cohorts
	for range 1000 {
		q.add(cohort{at: d.durationBelow(100), count: 1})
	}
	last := cohort{at: -1}
	for range 1000 {
		c, ok := q.next(100)
		if !ok || c.at < last.at || c.at == last.at && c.order < last.order {
			t.Fatalf("after %v number %d came %v number %d", last.at, last.order, c.at, c.order)
		}
		last = c
	}
	if _, ok := q.next(100); ok || q.clients != 0 {
		t.Errorf("%d clients left, want none", q.clients)
	}
}
