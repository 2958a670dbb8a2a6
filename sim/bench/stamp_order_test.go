package bench

import "testing"

func TestOrder(t *testing.T) {
	for _, c := range []struct {
		name                        string
		came                        []uint32
		sent                        uint32
		lost, reordered, duplicated int
	}{
		{"all", []uint32{0, 1, 2, 3}, 4, 0, 0, 0},
		{"none", nil, 4, 4, 0, 0},
		{"tail missing", []uint32{0, 1}, 4, 2, 0, 0},
		{"gap", []uint32{0, 3}, 4, 2, 0, 0},
		{"late", []uint32{0, 2, 1, 3}, 4, 0, 1, 0},
		{"twice", []uint32{0, 0, 1, 1, 1}, 2, 0, 0, 3},
		{"late and twice", []uint32{2, 0, 1, 0}, 3, 0, 2, 1},
		{"gap and late", []uint32{5, 3}, 6, 4, 1, 0},
	} {
		var o stampOrder
		var reorderedCount, duplicatedCount int
		for _, n := range c.came {
			switch o.See(n) {
			case Reordered:
				reorderedCount++
			case Duplicated:
				duplicatedCount++
			}
		}
		if got := o.Lost(c.sent); got != c.lost || reorderedCount != c.reordered || duplicatedCount != c.duplicated {
			t.Errorf("%s: got %d lost, %d reordered, %d duplicated, want %d, %d, %d",
				c.name, got, reorderedCount, duplicatedCount, c.lost, c.reordered, c.duplicated)
		}
	}
}
