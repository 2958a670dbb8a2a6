package latency

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func TestBucketsTile(t *testing.T) {
	for i := range buckets {
		end := bucketEnd(i)
		if got := bucketOf(end); got != i {
			t.Fatalf("bucketOf(%d) = %d, want %d, whose end it is", end, got, i)
		}
		if end == math.MaxUint64 {
			return // this is the last bucket
		}
		if got := bucketOf(end + 1); got != i+1 {
			t.Fatalf("bucketOf(%d) = %d, want %d", end+1, got, i+1)
		}
	}
}

func TestHistogramAgainstSorting(t *testing.T) {
	seed := testkit.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	var a, b Histogram
	var all []time.Duration
	for range 10_000 {
		d := time.Duration(math.Exp(random.Float64() * 25))
		all = append(all, d)
		if random.IntN(2) == 0 {
			a.Add(d, 1)
		} else {
			b.Add(d, 1)
		}
	}
	a.Merge(&b)
	slices.Sort(all)
	for _, q := range []float64{0, 0.001, 0.5, 0.9, 0.99, 0.999, 1} {
		want := all[max(int(math.Ceil(q*float64(len(all))))-1, 0)]
		if got := a.Quantile(q); got < want || float64(got) > float64(want)*(1+1.0/(1<<subBits))+1 {
			t.Errorf("seed %d: quantile(%v) = %v, want %v and at most 1.6 %% more", seed, q, got, want)
		}
	}
	if a.total != uint64(len(all)) || a.max != all[len(all)-1] {
		t.Errorf("total %d, most %v", a.total, a.max)
	}
}

func TestHistogramEdges(t *testing.T) {
	var h Histogram
	if got := h.Quantile(0.5); got != 0 {
		t.Errorf("empty: got %v", got)
	}
	h.Add(-time.Second, 1)
	if got := h.Quantile(1); got != 0 || h.total != 1 {
		t.Errorf("negative: got %v of %d", got, h.total)
	}
	h.Add(math.MaxInt64, 1)
	if got := h.Quantile(1); got != math.MaxInt64 {
		t.Errorf("largest: got %v", got)
	}
}
