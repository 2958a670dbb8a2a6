//go:build slow

package regions

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// receipt is a publication or a gap notice, as the application sees it.
type receipt struct {
	id  string // empty for a gap
	seq uint64 // for a gap, the position after which delivery continues
}

func (r receipt) isGap() bool { return r.id == "" }

// findViolations checks that the readers of one channel saw one order, no duplicate and no silent
// gap. The receipts are keyed by reader. Each list in acked holds the acknowledged publications of
// one writer, oldest first. The readers must have subscribed before the first publication.
func findViolations(receipts map[string][]receipt, acked [][]string) (found []string) {
	ids, seqs := map[uint64]string{}, map[string]uint64{}
	readers := slices.Sorted(maps.Keys(receipts))
	for _, name := range readers {
		for _, got := range receipts[name] {
			if got.isGap() {
				continue
			}
			if id := ids[got.seq]; id != "" && id != got.id {
				found = append(found, fmt.Sprintf("position %d is both %s and %s", got.seq, id, got.id))
			}
			if seq := seqs[got.id]; seq != 0 && seq != got.seq {
				found = append(found, fmt.Sprintf("%s was stored twice, at positions %d and %d", got.id, seq, got.seq))
			}
			ids[got.seq], seqs[got.id] = got.id, got.seq
		}
	}
	order := slices.Sorted(maps.Keys(ids))
	for _, name := range readers {
		found = append(found, checkPositions(name, receipts[name], order)...)
		for _, ids := range acked {
			found = append(found, checkAcknowledged(name, receipts[name], ids)...)
		}
	}
	return found
}

// checkPositions compares one reader's receipts with the positions that any reader received. A gap
// notice excuses only the positions that it covers.
func checkPositions(name string, receipts []receipt, order []uint64) (found []string) {
	var last, from uint64 // the positions of the last publication and of the last receipt
	for _, got := range receipts {
		next, _ := slices.BinarySearch(order, from+1)
		from = got.seq
		switch {
		case got.isGap():
			continue
		case got.seq <= last:
			found = append(found, fmt.Sprintf("%s received position %d after position %d", name, got.seq, last))
		case next < len(order) && order[next] < got.seq:
			found = append(found, fmt.Sprintf("%s skipped position %d without a gap notice", name, order[next]))
		}
		last = got.seq
	}
	return found
}

// checkAcknowledged compares one reader's receipts with one writer's acknowledged publications.
// Unlike checkPositions, it also finds a publication that reached no reader at all.
func checkAcknowledged(name string, receipts []receipt, acked []string) (found []string) {
	next, excused := 0, false
	for _, got := range receipts {
		i := slices.Index(acked, got.id)
		excused = excused || got.isGap()
		if i < 0 {
			continue
		}
		if i > next && !excused {
			found = append(found,
				fmt.Sprintf("%s missed the acknowledged publication %s without a gap notice", name, acked[next]))
		}
		next, excused = i+1, false
	}
	return found
}

// TestFindViolations shows that the checks of TestPartitionAndRegionLoss can fail.
func TestFindViolations(t *testing.T) {
	a, b, c, d := receipt{"a", 1}, receipt{"b", 2}, receipt{"c", 5}, receipt{"d", 6}
	whole := []receipt{a, b, c, d}
	for _, test := range []struct {
		home, away []receipt
		want       string
	}{
		{whole, whole, ""},
		{whole, []receipt{a, {seq: 5}, d}, ""},
		{whole, []receipt{a, d}, "away skipped position 2"},
		{whole, []receipt{b, c, d}, "away skipped position 1"},
		{whole, []receipt{a, {seq: 2}, d}, "away skipped position 5"},
		{whole, []receipt{a, b, b, c, d}, "away received position 2 after position 2"},
		{whole, []receipt{a, b, {seq: 1}, b, c, d}, "away received position 2 after position 2"},
		{whole, []receipt{a, {"x", 2}, c, d}, "position 2 is both"},
		{append(whole, receipt{"d", 7}), whole, "d was stored twice"},
		{[]receipt{a, c, d}, []receipt{a, c, d}, "home missed the acknowledged publication b"},
	} {
		got := strings.Join(
			findViolations(map[string][]receipt{"home": test.home, "away": test.away}, [][]string{{"a", "b", "d"}}),
			"; ",
		)
		isFalseAlarm := test.want == "" && got != ""
		if !strings.Contains(got, test.want) || isFalseAlarm {
			t.Errorf("home %v, away %v: got %q, want %q", test.home, test.away, got, test.want)
		}
	}
}
