package ledger

// Arrival describes how a number relates to the numbers that arrived before it.
type Arrival uint8

// The kinds of Arrival.
const (
	InOrder Arrival = iota // the number is the highest so far
	Late                   // a higher number arrived first
	Twice                  // the number has arrived before
)

// Sequence tracks the numbers that one receiver has seen. The zero value expects 1 first.
type Sequence struct {
	Last        uint64 // the highest number; set it to begin with a later number
	Late, Twice uint64 // how many numbers have arrived late or twice
	skipped     map[uint64]struct{}
}

// Record adds a number that has arrived.
func (s *Sequence) Record(n uint64) Arrival {
	if n > s.Last {
		for s.Last++; s.Last < n; s.Last++ {
			s.skip(s.Last)
		}
		return InOrder
	}
	if s.Has(n) {
		s.Twice++
		return Twice
	}
	delete(s.skipped, n)
	s.Late++
	return Late
}

// skip records that a number up to Last has not arrived.
func (s *Sequence) skip(n uint64) {
	if s.skipped == nil {
		s.skipped = map[uint64]struct{}{}
	}
	s.skipped[n] = struct{}{}
}

// Has reports whether n has arrived.
func (s *Sequence) Has(n uint64) bool {
	_, skipped := s.skipped[n]
	return n <= s.Last && !skipped
}

// Excuse stops counting n as skipped, for example because it was never sent.
func (s *Sequence) Excuse(n uint64) { delete(s.skipped, n) }

// Skipped returns how many numbers below the highest have not arrived.
func (s *Sequence) Skipped() int { return len(s.skipped) }

// Missing returns how many numbers have not arrived, given the last number that was sent.
func (s *Sequence) Missing(sent uint64) int { return s.Skipped() + int(max(sent, s.Last)-s.Last) }
