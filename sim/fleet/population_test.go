package fleet

import (
	"math"
	"testing"
)

func TestUncarriedShareFollowsTheSettings(t *testing.T) {
	for _, c := range []struct {
		kind         Kind
		multiplexing bool
		want         float64
	}{
		{webKind(1), false, 0.001},
		{webKind(1), true, 0.5005},
		{serviceKind(1), true, 0.001},
	} {
		if got := c.kind.uncarriedShare(Edge{Multiplexing: c.multiplexing}); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s clients with multiplexing %v: got %v, want %v", c.kind.Name, c.multiplexing, got, c.want)
		}
	}
}
