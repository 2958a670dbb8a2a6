package centrifugohistory

import (
	"errors"
	"slices"
	"testing"

	clientv1 "hawser/proto/client/v1"
)

// store serves pages as a node does. Its offsets are not consecutive, and it gains a publication after each query.
type store struct {
	offsets  []uint64
	pageLen  int // the publications that fit in the size of a page
	examined int // the sum of the queries' limits
}

func newStore(n, pageLen int) *store {
	s := &store{pageLen: pageLen}
	for range n {
		s.publish()
	}
	return s
}

func (s *store) publish() { s.offsets = append(s.offsets, uint64(3*len(s.offsets)+3)) }

func (s *store) query(q *clientv1.GetHistory) *clientv1.History {
	defer s.publish()
	s.examined += int(q.Limit)
	found := slices.DeleteFunc(slices.Clone(s.offsets), func(offset uint64) bool {
		return offset <= q.Since.GetSeq() || q.Before != nil && offset >= q.Before.Seq
	})
	page, n := &clientv1.History{Position: &clientv1.Position{Incarnation: "e"}}, min(len(found), int(q.Limit), s.pageLen)
	if !q.Newest && q.Before == nil {
		page.More, found = n < len(found), found[:n]
	} else if n < len(found) {
		found = found[len(found)-n:]
		page.Earlier = &clientv1.Position{Incarnation: "e", Seq: found[0]}
	}
	for _, offset := range found {
		page.Publications, page.Position.Seq = append(page.Publications, &clientv1.Publication{Seq: offset}), offset
	}
	return page
}

func (s *store) read(t *testing.T, r *Reader) (offsets []uint64) {
	t.Helper()
	q, err := r.Start()
	for q != nil {
		if q.Limit < 1 || q.Limit > maxPage {
			t.Fatalf("%v: got a query with the limit %d", r.Request, q.Limit)
		}
		var selected []*clientv1.Publication
		selected, q, err = r.Add(s.query(q))
		for _, p := range selected {
			offsets = append(offsets, p.Seq)
		}
	}
	if err != nil {
		t.Fatalf("%v: %v", r.Request, err)
	}
	return offsets
}

func selectOffsets(all []uint64, q Request) []uint64 {
	want := slices.DeleteFunc(slices.Clone(all), func(offset uint64) bool {
		if q.Reverse {
			return q.Since != nil && offset >= q.Since.Seq
		}
		return offset <= q.Since.GetSeq()
	})
	if q.Reverse {
		slices.Reverse(want)
	}
	if q.Limit >= 0 {
		want = want[:min(len(want), int(q.Limit))]
	}
	return want
}

func TestResultIsWhole(t *testing.T) {
	positions := []*clientv1.Position{nil, {Seq: 1}, {Seq: 30, Incarnation: "e"}, {Seq: 61}, {Seq: 1 << 63}}
	for _, size := range []struct{ stored, pageLen int }{{0, 1}, {1, 1}, {30, 1}, {30, 7}, {2500, maxPage}} {
		for _, limit := range []int32{-1, 0, 1, 7, 8, 30, 1000, 1001, 1<<31 - 1} {
			for i, since := range slices.Repeat(positions, 2) {
				s := newStore(size.stored, size.pageLen)
				r := &Reader{Request: Request{Limit: limit, Since: since, Reverse: i >= len(positions)}}
				want, wantEnd := selectOffsets(s.offsets, r.Request), uint64(3*size.stored)
				if got := s.read(t, r); !slices.Equal(got, want) || r.End.Seq != wantEnd {
					t.Fatalf("%+v, %v: got %v and the end %d, want %v and %d", size, r.Request, got, r.End.Seq, want, wantEnd)
				}
			}
		}
	}
}

func TestLargePublicationsAreNotReadRepeatedly(t *testing.T) {
	const stored = 200
	s := newStore(stored, 2)
	s.read(t, &Reader{Request: Request{Limit: -1, Reverse: true}})
	if most := maxPage + 2*stored; s.examined > most {
		t.Errorf("the queries cover %d publications, want at most %d", s.examined, most)
	}
}

func TestLossBetweenPagesIsAnError(t *testing.T) {
	for name, spoil := range map[string]func(*clientv1.History){
		"gap":       func(page *clientv1.History) { page.Gap = true },
		"new epoch": func(page *clientv1.History) { page.Position.Incarnation = "f" },
	} {
		s, r := newStore(10, 2), &Reader{Request: Request{Limit: -1}}
		q, _ := r.Start()
		for range 2 {
			_, q, _ = r.Add(s.query(q))
		}
		page := s.query(q)
		spoil(page)
		if _, _, err := r.Add(page); !errors.Is(err, ErrUnrecoverable) {
			t.Errorf("%s: got %v, want %v", name, err, ErrUnrecoverable)
		}
	}
}
