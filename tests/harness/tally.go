package harness

import (
	"errors"
	"fmt"
	"strconv"
	"sync"

	"hawser/sim/testbed/ledger"
)

// Tally records publications whose payloads are the numbers 1, 2, 3 and so on in a ledger.Sequence.
// It is safe for concurrent use.
type Tally struct {
	// JoinsLate makes the sequence begin with the first number that arrives.
	JoinsLate bool

	mu       sync.Mutex // guards the fields below
	sequence ledger.Sequence
	invalid  error // describes the latest payload that was not a positive number
}

// Record adds the payload of a publication.
func (t *Tally) Record(data []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := strconv.ParseUint(string(data), 10, 64)
	if err != nil || n == 0 {
		t.invalid = fmt.Errorf("received %q, which was never published", data)
		return
	}
	if t.JoinsLate && t.sequence.Last == 0 {
		t.sequence.Last = n - 1
	}
	t.sequence.Record(n)
}

// Last returns the highest number that has arrived.
func (t *Tally) Last() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sequence.Last
}

// Err returns an error unless the numbers up to Last, and nothing else, have arrived once and in order.
func (t *Tally) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return errors.Join(t.invalid, checkSequence(&t.sequence))
}

func checkSequence(s *ledger.Sequence) error {
	if s.Skipped() == 0 && s.Twice == 0 && s.Late == 0 {
		return nil
	}
	return fmt.Errorf("%d lost, %d duplicated, %d out of order; want none", s.Skipped(), s.Twice, s.Late)
}
