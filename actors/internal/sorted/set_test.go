package sorted

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"hawser/tests/testkit"
)

type pair struct{ key, value int }

type byKey struct{}

func (byKey) Compare(a, b pair) int { return cmp.Compare(a.key, b.key) }

// TestSetMatchesMap grows and empties a set of many blocks.
func TestSetMatchesMap(t *testing.T) {
	const keys = 20 * blockSize
	var s Set[pair, byKey]
	model, r := map[int]pair{}, testkit.Random(t)
	for _, putPercent := range []int{90, 50, 0, 0, 0, 70} {
		for i := range 5 * keys {
			if p := (pair{r.IntN(keys), i}); r.IntN(100) < putPercent {
				s.Put(p)
				model[p.key] = p
			} else {
				s.Delete(p)
				delete(model, p.key)
			}
		}
		for _, start := range []int{0, r.IntN(keys), keys} {
			want := slices.DeleteFunc(slices.SortedFunc(maps.Values(model), byKey{}.Compare),
				func(p pair) bool { return p.key < start })
			if got := slices.Collect(s.From(func(p pair) bool { return p.key >= start })); !slices.Equal(got, want) {
				t.Fatalf("from %d: got %d elements that differ from the %d of the map", start, len(got), len(want))
			}
		}
	}
}

func TestFromDoesNotScan(t *testing.T) {
	var s Set[pair, byKey]
	for key := range 1 << 16 {
		s.Put(pair{key: key})
	}
	visits, first := 0, -1
	for p := range s.From(func(p pair) bool { visits++; return p.key >= 60_000 }) {
		first = p.key
		break
	}
	if first != 60_000 || visits > 20 {
		t.Errorf("got %d after %d visits, want 60000 after at most 20", first, visits)
	}
}
