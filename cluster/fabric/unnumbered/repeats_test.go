package unnumbered

import (
	"strconv"
	"testing"
)

func TestRepeatsAreBounded(t *testing.T) {
	var r Repeats
	for i := range 3 * rememberedStamps {
		if r.record(strconv.Itoa(i)) || !r.record(strconv.Itoa(max(i-rememberedStamps, 0))) {
			t.Fatalf("wrong result after %d stamps", i)
		}
	}
	if n := len(r.newer) + len(r.older); n > 2*rememberedStamps {
		t.Errorf("the filter holds %d stamps", n)
	}
}
