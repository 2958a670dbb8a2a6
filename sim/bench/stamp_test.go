package bench

import (
	"math"
	"strings"
	"testing"
)

func TestStamp(t *testing.T) {
	for _, size := range []int{0, minPayload, minPayload + 1, 128} {
		b := newStampedPayload(size)
		if len(b) != max(size, minPayload) {
			t.Errorf("size %d: got %d bytes", size, len(b))
		}
		putStamp(b, math.MaxUint32, math.MaxInt64)
		if n, at, ok := readStamp(b); n != math.MaxUint32 || at != math.MaxInt64 || !ok {
			t.Errorf("size %d: got %d, %v, %v", size, n, at, ok)
		}
	}
	for _, foreign := range []string{"", `"hello"`, strings.Repeat("x", 200)} {
		if _, _, ok := readStamp([]byte(foreign)); ok {
			t.Errorf("%q was read as a stamp", foreign)
		}
	}
}

func TestStampOrder(t *testing.T) {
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
			switch o.observe(n) {
			case arrivedLate:
				reorderedCount++
			case arrivedTwice:
				duplicatedCount++
			}
		}
		if got := o.lostCount(c.sent); got != c.lost || reorderedCount != c.reordered || duplicatedCount != c.duplicated {
			t.Errorf("%s: got %d lost, %d reordered, %d duplicated, want %d, %d, %d",
				c.name, got, reorderedCount, duplicatedCount, c.lost, c.reordered, c.duplicated)
		}
	}
}
