package index

import (
	"cmp"
	"slices"
)

// A Span is an inclusive range of sequence numbers.
type Span struct{ First, Last uint64 }

// Spans lists the ranges in which a channel may have had messages. The ranges are sorted and do
// not overlap.
type Spans []Span

// Overlap reports whether the channel may have had a message in the inclusive range.
func (ss Spans) Overlap(first, last uint64) bool {
	return slices.ContainsFunc(ss, func(s Span) bool { return max(s.First, first) <= min(s.Last, last) })
}

// Newest returns the highest sequence number, or 0 if there is none.
func (ss Spans) Newest() uint64 {
	if len(ss) == 0 {
		return 0
	}
	return ss[len(ss)-1].Last
}

// with returns the union of ss and more. It may reuse the memory of ss.
func (ss Spans) with(more ...Span) Spans {
	if len(more) > 0 && more[0].First <= ss.Newest() {
		more = slices.Concat(ss, more)
		slices.SortFunc(more, func(a, b Span) int { return cmp.Compare(a.First, b.First) })
		ss = ss[:0]
	}
	for _, s := range more {
		if n := len(ss); n > 0 && s.First <= ss[n-1].Last+1 {
			ss[n-1].Last = max(ss[n-1].Last, s.Last)
		} else {
			ss = append(ss, s)
		}
	}
	return ss
}

// joinOldest joins the first n spans.
func (ss Spans) joinOldest(n int) Spans {
	if n < 2 {
		return ss
	}
	ss[0].Last = ss[n-1].Last
	return slices.Delete(ss, 1, n)
}

// joinRemoved joins the spans that start before the stream's oldest message. The pause before such
// a span no longer matters, because a client that waits for its first message has lost that message.
func (ss Spans) joinRemoved(oldest uint64) Spans {
	n, _ := slices.BinarySearchFunc(ss, oldest, func(s Span, seq uint64) int { return cmp.Compare(s.First, seq) })
	return ss.joinOldest(n)
}

// shorten reduces the list to at most n spans for a channel that retains the given number of
// messages. It first joins the spans that this limit has removed, and then those with the
// shortest pauses between them.
func (ss Spans) shorten(n, retained int) Spans {
	if retained > 0 {
		ss = ss.joinOldest(len(ss) - retained)
	}
	excess := len(ss) - n
	if excess <= 0 {
		return ss
	}
	pauses := make([]uint64, len(ss)-1)
	for i := range pauses {
		pauses[i] = ss[i+1].First - ss[i].Last
	}
	slices.Sort(pauses)
	longest := pauses[excess-1]
	shorter, _ := slices.BinarySearch(pauses, longest)
	ties := excess - shorter
	kept := ss[:1]
	for _, s := range ss[1:] {
		last := &kept[len(kept)-1]
		switch pause := s.First - last.Last; {
		case pause < longest:
			last.Last = s.Last
		case pause == longest && ties > 0:
			last.Last, ties = s.Last, ties-1
		default:
			kept = append(kept, s)
		}
	}
	return kept
}
