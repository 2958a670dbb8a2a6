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
