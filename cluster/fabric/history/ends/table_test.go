package ends

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

type message struct {
	subject string
	End
}

// A fakeStore has a limit on its messages, and one on those of each subject.
type fakeStore struct {
	limit, perSubject int
	messages          []message
	last              End
	dropped           End    // the newest message that limit has removed
	emptied           uint64 // the newest such message that was the last of its subject
	meanwhile         func() // if set, it runs before each access
}

func (s *fakeStore) add(subject string) {
	s.last = End{s.last.Seq + 1, s.last.Nanos + 1e6}
	s.messages = append(s.messages, message{subject, s.last})
	for i, count := len(s.messages)-1, 0; i >= 0; i-- {
		if s.messages[i].subject == subject {
			if count++; count > s.perSubject {
				s.messages = slices.Delete(s.messages, i, i+1)
			}
		}
	}
	for ; len(s.messages) > s.limit; s.messages = s.messages[1:] {
		m := s.messages[0]
		if s.dropped = m.End; !slices.ContainsFunc(s.messages[1:], func(o message) bool { return o.subject == m.subject }) {
			s.emptied = m.Seq
		}
	}
}

func (s *fakeStore) DroppedUntil() int64 { return s.dropped.Nanos }

func (s *fakeStore) Limit() int { return s.perSubject }

func (s *fakeStore) interleave() {
	if s.meanwhile != nil {
		s.meanwhile()
	}
}

func (s *fakeStore) Bounds() (first, last uint64, lastNanos int64) {
	s.interleave()
	if len(s.messages) == 0 {
		return s.last.Seq + 1, s.last.Seq, s.last.Nanos
	}
	return s.messages[0].Seq, s.last.Seq, s.last.Nanos
}

func (s *fakeStore) Scan(from uint64, visit func(string, uint64, int64, int) bool) error {
	for {
		s.interleave()
		i := slices.IndexFunc(s.messages, func(m message) bool { return m.Seq >= from })
		if i < 0 {
			return nil
		}
		m := s.messages[i]
		if from = m.Seq + 1; !visit(m.subject, m.Seq, m.Nanos, stepBytes/5) {
			return nil
		}
	}
}

func (s *fakeStore) endsOf(subjects []string) []End {
	all := make([]End, len(subjects))
	for _, m := range s.messages {
		all[slices.Index(subjects, m.subject)] = m.End
	}
	return all
}

func catchUp(t *testing.T, table *Table) {
	t.Helper()
	for {
		isCurrent, err := table.CatchUp()
		if err != nil {
			t.Fatal(err)
		}
		if isCurrent {
			return
		}
	}
}

// TestTableEqualsItsStore writes to the store while the table is reading it.
func TestTableEqualsItsStore(t *testing.T) {
	subjects := []string{"a", "b", "c", "d", "e", "f", "g"}
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := &fakeStore{limit: 3 + rng.IntN(12), perSubject: 1 + rng.IntN(2)}
		past := [][]End{s.endsOf(subjects)} // by sequence number
		dropped := []uint64{0}
		write := func() {
			s.add(subjects[rng.IntN(len(subjects))])
			past, dropped = append(past, s.endsOf(subjects)), append(dropped, s.emptied)
		}
		s.meanwhile = func() {
			if rng.IntN(4) == 0 {
				write()
			}
		}
		table := NewTable(s)
		for range 400 {
			for range rng.IntN(10) {
				write()
			}
			before := s.last.Seq
			catchUp(t, table)
			found, _ := ParseFound(table.Respond(LookupRequest(subjects), 0), len(subjects))
			if found.UpTo < before || !slices.Equal(found.Ends, past[found.UpTo]) {
				t.Fatalf("seed %d: got %+v, want %v and at least %d", seed, found, past[found.UpTo], before)
			}
			if found.First <= dropped[found.UpTo] {
				t.Fatalf("seed %d: got %+v, although message %d has been dropped", seed, found, dropped[found.UpTo])
			}
			since := found.UpTo - min(found.UpTo, rng.Uint64N(12))
			if since+1 < found.First {
				if response := table.Respond(ChangesRequest(since), 1024); response != nil {
					t.Fatalf("seed %d: got changes after %d, although they are known only from %d", seed, since, found.First)
				}
				since = found.First - 1
			}
			var want []Change
			for seq := since + 1; seq <= found.UpTo; seq++ {
				if i := slices.IndexFunc(found.Ends, func(e End) bool { return e.Seq == seq }); i >= 0 {
					want = append(want, Change{KeyOf(subjects[i]).short, Stamp(found.Ends[i].Nanos), seq})
				}
			}
			if got := readChanges(t, table, since); !slices.Equal(got, want) {
				t.Fatalf("seed %d: got the changes %v after %d, want %v", seed, got, since, want)
			}
		}
	}
}

func readChanges(t *testing.T, table *Table, since uint64) (all []Change) {
	const pageBytes = changesHeadBytes + 2*maxChangeBytes
	for {
		response := table.Respond(ChangesRequest(since), pageBytes)
		page, ok := ParseChanges(response, since)
		if !ok || len(response) > pageBytes {
			t.Fatalf("got the page %x", response)
		}
		if all, since = append(all, page.List...), page.Reached.Seq; since == page.UpTo {
			return all
		}
	}
}

// A busy channel moves the start of the stream, which must not cast doubt on the quiet channels.
func TestDisplacedMessagesAreNotDropped(t *testing.T) {
	s := &fakeStore{limit: 100, perSubject: 2}
	table := NewTable(s)
	for burst := range 8 {
		for range burst {
			s.add("busy")
		}
		catchUp(t, table)
	}
	if found, _ := ParseFound(table.Respond(LookupRequest([]string{"quiet"}), 0), 1); found.First != 1 {
		t.Errorf("got %+v, want no dropped message", found)
	}
}

func TestTableNoticesLostMessages(t *testing.T) {
	for rewritten := range 4 {
		s := &fakeStore{limit: 10, perSubject: 10}
		table := NewTable(s)
		for range 4 {
			s.add("a")
		}
		catchUp(t, table)
		s.messages, s.last.Seq = s.messages[:2], 2
		for range rewritten {
			s.add("b")
		}
		if _, err := table.CatchUp(); !errors.Is(err, ErrRewound) {
			t.Errorf("with %d new messages: got %v, want %v", rewritten, err, ErrRewound)
		}
	}
}

func TestMemoryFollowsTheChannels(t *testing.T) {
	s := &fakeStore{limit: 10, perSubject: 1}
	table := NewTable(s)
	for i := range 3 * minGarbage {
		s.add("busy")
		s.add(strconv.Itoa(i))
		catchUp(t, table)
	}
	if table.Channels() != s.limit || len(table.entries) > 2*s.limit+minGarbage {
		t.Errorf("got %d channels and %d entries for %d messages", table.Channels(), len(table.entries), s.limit)
	}
	s.add("expired before it is read")
	s.messages = nil
	if catchUp(t, table); table.Channels() != 0 || table.Through() != s.last.Seq {
		t.Errorf("got %d channels up to %d in an empty store", table.Channels(), table.Through())
	}
}

func TestMalformedMessagesAreRejected(t *testing.T) {
	table := NewTable(new(fakeStore))
	for _, request := range []string{"", "X", "Lshort", "C1234"} {
		if response := table.Respond([]byte(request), 1024); response != nil {
			t.Errorf("%q: got the response %x, want none", request, response)
		}
	}
	for _, size := range []int{0, changesHeadBytes - 1, changesHeadBytes + 1, changesHeadBytes + 8} {
		_, isFound := ParseFound(make([]byte, size), 1)
		if _, isChanges := ParseChanges(make([]byte, size), 0); isFound || isChanges {
			t.Errorf("a response of %d bytes was accepted", size)
		}
	}
}
