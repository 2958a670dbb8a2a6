package latency

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestSharedAgainstSorting verifies that several Shared histograms, read incrementally and
// summed, give the same quantiles as the sorted durations.
func TestSharedAgainstSorting(t *testing.T) {
	seed := testkit.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	var a, b Shared
	var ofA, ofB Mark
	var sum Sum
	var all []time.Duration
	for i := range 10_000 {
		d := time.Duration(math.Exp(random.Float64()*10) * float64(time.Millisecond)) // up to 22 s
		all = append(all, d)
		if i%2 == 0 {
			a.Add(d)
		} else {
			b.Add(d)
		}
		if i%1000 == 999 {
			sum.AddPairs(a.Since(&ofA))
			sum.AddPairs(b.Since(&ofB))
		}
	}
	if again := a.Since(&ofA); again != nil || sum.Total() != float64(len(all)) {
		t.Fatalf("seed %d: %v after all, and %v in all of %d", seed, again, sum.Total(), len(all))
	}
	slices.Sort(all)
	for _, q := range []float64{0.001, 0.5, 0.99, 1} {
		want := all[max(int(math.Ceil(q*float64(len(all))))-1, 0)]
		if got := sum.Quantile(q); got < want || float64(got) > float64(want)*(1+1.0/(1<<sharedBits))+1<<unitBits {
			t.Errorf("seed %d: quantile(%v) = %v, want %v and at most 6 %% more", seed, q, got, want)
		}
	}
	if got := sum.AtLeast(all[len(all)/2]); got < float64(len(all)/2) || got > float64(len(all))*0.55 {
		t.Errorf("seed %d: %v are at least as long as the one in the middle", seed, got)
	}
	bounds := []time.Duration{time.Millisecond / 2, all[len(all)/2], time.Minute}
	now := a.Now() // a holds half of the durations; allow a random excess of 200 below the median
	counts, total, whole := now.UpTo(bounds)
	if counts[0] != 0 || counts[1] < uint64(len(all)/5) || counts[1] > uint64(len(all)/4+200) || counts[2] != total ||
		total != uint64(len(all)/2) || whole < all[0] {
		t.Errorf("seed %d: got %v of %d, %v together", seed, counts, total, whole)
	}
}

// TestSumWeighs verifies that merging with a weight is equivalent to multiplying the
// counts.
func TestSumWeighs(t *testing.T) {
	var fast, slow Shared
	fast.Add(time.Millisecond)
	slow.Add(time.Second)
	var a, b, both Sum
	a.AddPairs(fast.Since(new(Mark)))
	b.AddPairs(slow.Since(new(Mark)))
	both.Merge(&a, 90)
	both.Merge(&b, 10)
	if got := both.Quantile(0.9); got > 2*time.Millisecond {
		t.Errorf("nine tenths: got %v, want a millisecond", got)
	}
	if got := both.Quantile(0.91); got < time.Second {
		t.Errorf("more: got %v, want a second", got)
	}
}

// TestSharedEdges verifies that out-of-range durations and invalid counts, such as those in
// a faulty node's heartbeat, are handled safely.
func TestSharedEdges(t *testing.T) {
	var s Shared
	s.Add(-time.Second)
	s.Add(math.MaxInt64)
	var sum Sum
	sum.AddPairs(s.Since(new(Mark)))
	if got := sum.Quantile(1); sum.Total() != 2 || got < time.Minute || got > 70*time.Second {
		t.Errorf("got %v of %v", got, sum.Total())
	}
	sum.AddPairs([]uint32{math.MaxUint32, 1, math.MaxUint32, 1})
	sum.AddPairs([]uint32{1})
	if sum.Total() != 2 || new(Sum).Quantile(0.5) != 0 {
		t.Errorf("pairs beyond the last bucket count: %v", sum.Total())
	}
}

func BenchmarkSharedAdd(b *testing.B) {
	var s Shared
	for b.Loop() {
		s.Add(30 * time.Millisecond)
	}
}
