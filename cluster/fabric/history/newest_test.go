package history

import (
	"math/rand/v2"
	"testing"

	"hawser/tests/testkit"
)

// TestNarrowFindsTheBeginning runs the search on many message distributions. It verifies
// that the result always covers the page, and includes little extra unless the search runs
// out of probes.
func TestNarrowFindsTheBeginning(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 500 {
		var seqs []uint64
		seq := uint64(1 + r.IntN(1_000_000))
		for range 1 + r.IntN(2000) {
			seq += 1 + uint64(r.ExpFloat64()*[]float64{0, 3, 5000, 1e6}[r.IntN(4)])
			seqs = append(seqs, seq)
		}
		from := func(seq uint64) int { // index of the first message at or after seq
			i := 0
			for i < len(seqs) && seqs[i] < seq {
				i++
			}
			return i
		}
		want := 1 + r.IntN(300)
		s := span{lo: 1, hi: seqs[len(seqs)-1], countHi: 1}
		at, ok := uint64(1), false
		for !ok {
			s.probes++
			i := from(at)
			at, ok = s.narrow(at, seqs[i], uint64(len(seqs)-i), uint64(want))
		}
		if n := len(seqs) - from(at); n < min(want, len(seqs)) {
			t.Fatalf("seed %d: begins with %d of %d messages, want %d", seed, n, len(seqs), want)
		}
		if s.probes > newestProbes+1 {
			t.Fatalf("seed %d: %d probes", seed, s.probes)
		}
	}
}
