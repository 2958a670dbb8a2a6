package ring

import (
	"cmp"
	"slices"
)

// Move is the part of the ring that passes from one node to another. From is "" if the old
// ring was empty, and To is "" if the new ring is empty.
type Move struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Share uint64 `json:"-"` // size of this part of the ring, as a number of hashes out of 2^64 (see Ring.Share)
	PPM   uint32 `json:"ppm"`
}

// Diff returns the ownership changes between two rings, with one Move for each pair of
// nodes. The result is sorted by the From field and then by the To field. It is empty if
// every key keeps its owner.
func Diff(before, after *Ring) []Move {
	if before.Len() == 0 && after.Len() == 0 {
		return nil
	}
	sums := map[[2]string]uint64{}
	for arc := range splitIntoArcs(before, after) {
		from, _ := before.Owner(arc.end)
		to, _ := after.Owner(arc.end)
		if from != to {
			sums[[2]string{from, to}] += arc.share
		}
	}
	moves := make([]Move, 0, len(sums))
	for pair, share := range sums {
		share = fixOverflow(share)
		moves = append(moves, Move{pair[0], pair[1], share, PPM(share)})
	}
	slices.SortFunc(moves, func(a, b Move) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return moves
}

// Moved returns the total share of the ring that changes owner in the given moves.
func Moved(moves []Move) uint64 {
	sum := uint64(0)
	for _, m := range moves {
		sum += m.Share
	}
	if len(moves) == 0 {
		return 0
	}
	return fixOverflow(sum)
}

// fixOverflow corrects the total size of a set of hash ranges that covers the whole ring.
// That total is 2^64, which wraps to 0. The ranges are never empty, so no other total can
// be 0.
func fixOverflow(sum uint64) uint64 {
	if sum == 0 {
		return wholeRing
	}
	return sum
}

// arc is a range of hashes that has a single owner in each of two rings. The "end" field is
// the last hash in the range.
type arc struct {
	end   uint64
	share uint64
}

// splitIntoArcs splits the hash space at every point of a and b, and yields the resulting
// arcs.
func splitIntoArcs(a, b *Ring) func(yield func(arc) bool) {
	ends := make([]uint64, 0, a.Len()+b.Len())
	for _, r := range []*Ring{a, b} {
		for _, p := range r.points {
			ends = append(ends, p.hash)
		}
	}
	slices.Sort(ends)
	ends = slices.Compact(ends)
	return func(yield func(arc) bool) {
		if len(ends) == 1 {
			yield(arc{ends[0], wholeRing})
			return
		}
		last := ends[len(ends)-1]
		for _, end := range ends {
			if !yield(arc{end, end - last}) {
				return
			}
			last = end
		}
	}
}
