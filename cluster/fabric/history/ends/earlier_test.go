package ends

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func (s *fakeStore) seqsOf(subject string) (seqs []uint64) {
	for _, m := range s.messages {
		if m.subject == subject {
			seqs = append(seqs, m.Seq)
		}
	}
	return seqs
}

// TestLocateEqualsItsStore follows the steps of a read, while the store is written and its limit changes.
func TestLocateEqualsItsStore(t *testing.T) {
	subjects := []string{"a", "b", "c", "d"}
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := &fakeStore{limit: 3 + rng.IntN(40), perSubject: 1 + rng.IntN(6)}
		table, isBusy, refusals := NewTable(s), seed%2 == 1, 0
		write := func() { s.add(subjects[rng.IntN(1+rng.IntN(len(subjects)))]) }
		s.meanwhile = func() {
			if isBusy && rng.IntN(8) == 0 {
				write()
			}
		}
		for range 400 {
			for range rng.IntN(1 + rng.IntN(20)) {
				write()
			}
			if rng.IntN(50) == 0 {
				s.perSubject++
			}
			subject, from, limit := subjects[rng.IntN(len(subjects))], s.last.Seq-min(s.last.Seq, rng.Uint64N(50)), 1+rng.IntN(4)
			all, at := s.seqsOf(subject), s.last.Seq
			catchUp(t, table)
			got, later, ok := table.Locate(subject, uint64(len(all)), at, from, limit)
			if !ok || len(s.seqsOf(subject)) != len(all) {
				refusals++
				continue
			}
			all = slices.DeleteFunc(all, func(seq uint64) bool { return seq < from })
			if want := all[:min(limit, len(all))]; !slices.Equal(got, want) || int(later) != len(all)-len(want) {
				t.Fatalf("seed %d: got %v and %d more, want the first %d of %v", seed, got, later, limit, all)
			}
		}
		if refusals > 200 || refusals > 0 && !isBusy {
			t.Errorf("seed %d: the table has refused %d of 400 reads", seed, refusals)
		}
	}
}

func TestEarlierMessagesAreForgotten(t *testing.T) {
	for _, s := range []*fakeStore{{limit: 1000, perSubject: 10}, {limit: 10, perSubject: 1000}} {
		table := NewTable(s)
		for range 500 {
			s.add("a")
			catchUp(t, table)
		}
		if got := table.entries[table.places[KeyOf("a")]].earlier; got.count != 9 || len(got.gaps) != 9 {
			t.Errorf("got %+v, want the 9 earlier messages that the store has", got)
		}
	}
}
