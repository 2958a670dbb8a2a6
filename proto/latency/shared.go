package latency

import (
	"sync/atomic"
	"time"
)

// The Shared and Sum histograms measure durations in units of 65.5 µs and use 16 buckets
// per power of two. The longest duration that they can record is about one minute.
const (
	sharedBits = 4
	unitBits   = 16 // one unit is 2^16 ns
	sharedMost = 1<<20 - 1
	sharedSize = (20 - sharedBits + 1) << sharedBits
)

// Shared is a 1 KB histogram that is safe for concurrent use. Its resolution is 65 µs for
// durations up to one millisecond, and 6% for longer durations. The zero value is an empty
// histogram.
type Shared struct{ counts [sharedSize]atomic.Uint32 }

// Add records a duration. Durations are clamped to the range from 0 to about one minute.
func (s *Shared) Add(d time.Duration) { s.counts[sharedOf(d)].Add(1) }

func sharedOf(d time.Duration) int {
	return bucketIn(min(uint64(max(d, 0))>>unitBits, sharedMost), sharedBits)
}

// sharedEnd returns the longest duration in bucket i.
func sharedEnd(i int) time.Duration {
	return time.Duration((endIn(i, sharedBits)+1)<<unitBits - 1)
}

// Clear resets all counts to zero.
func (s *Shared) Clear() {
	for i := range s.counts {
		s.counts[i].Store(0)
	}
}

// Mark is a snapshot of the counts in a Shared histogram.
type Mark [sharedSize]uint32

// Since returns the counts that were added after the snapshot m was taken, and then updates
// m. The result is a sequence of pairs for Sum.AddPairs. Each pair describes one bucket and
// consists of the offset from the previous bucket's index, followed by the count.
func (s *Shared) Since(m *Mark) (pairs []uint32) {
	last := 0
	for i := range s.counts {
		n := s.counts[i].Load()
		if n == m[i] {
			continue
		}
		pairs = append(pairs, uint32(i-last), n-m[i])
		last, m[i] = i, n
	}
	return pairs
}

// Sum is a histogram that combines several Shared histograms, each with a weight. The zero
// value is empty.
type Sum struct {
	counts [sharedSize]float64
	total  float64
}

// AddPairs adds counts returned by Shared.Since. It ignores an incomplete pair and stops at
// a bucket index that is out of range.
func (s *Sum) AddPairs(pairs []uint32) {
	at := uint64(0)
	for ; len(pairs) >= 2; pairs = pairs[2:] {
		if at += uint64(pairs[0]); at >= sharedSize {
			return
		}
		s.counts[at] += float64(pairs[1])
		s.total += float64(pairs[1])
	}
}

// Merge adds the counts from another histogram to s, after multiplying them by weight.
func (s *Sum) Merge(other *Sum, weight float64) {
	for i, n := range other.counts {
		s.counts[i] += n * weight
	}
	s.total += other.total * weight
}

// Total returns the weighted number of recorded durations.
func (s *Sum) Total() float64 { return s.total }

// Quantile returns the q-quantile of the recorded durations, accurate to the width of a
// bucket. It returns 0 if s is empty.
func (s *Sum) Quantile(q float64) time.Duration {
	seen := 0.0
	for i, n := range s.counts {
		// Allow for floating-point rounding in the weighted counts.
		if seen += n; n > 0 && seen >= q*s.total*(1-1e-9) {
			return sharedEnd(i)
		}
	}
	return 0
}

// AtLeast returns the number of recorded durations that are greater than or equal to d. The
// threshold is accurate to the width of a bucket.
func (s *Sum) AtLeast(d time.Duration) (n float64) {
	for i := len(s.counts) - 1; i >= 0 && sharedEnd(i) >= d; i-- {
		n += s.counts[i]
	}
	return n
}

// UpTo returns, for each of the given bounds, the number of durations up to that bound. The
// bounds must be in ascending order. UpTo also returns the total count and the approximate
// sum of all durations.
func (m *Mark) UpTo(bounds []time.Duration) (counts []uint64, total uint64, sum time.Duration) {
	counts = make([]uint64, len(bounds))
	next := 0
	for i, n := range m {
		for ; next < len(bounds) && bounds[next] < sharedEnd(i); next++ {
			counts[next] = total
		}
		total += uint64(n)
		sum += time.Duration(n) * sharedEnd(i)
	}
	for ; next < len(bounds); next++ {
		counts[next] = total
	}
	return counts, total, sum
}

// Now returns a snapshot of the current counts.
func (s *Shared) Now() (m Mark) {
	for i := range s.counts {
		m[i] = s.counts[i].Load()
	}
	return m
}
