package fleet

import (
	"math"
	"testing"
)

func TestEstimate(t *testing.T) {
	// The standard error is 1/√2, and t is 2.776 for four degrees of freedom.
	got := estimate([]float64{1, 2, 3, 4, 5})
	if math.Abs(got.Mean-3) > 1e-9 || math.Abs(got.Low-1.037) > 0.001 || math.Abs(got.High-4.963) > 0.001 ||
		got.Min != 1 || got.Max != 5 {
		t.Errorf("got %+v, want 3 within 1.037 to 4.963, and 1 to 5", got)
	}
	for freedom, want := range map[int]float64{7: 2.365, 19: 2.093, 120: 1.980} {
		if got := studentT(freedom); math.Abs(got/want-1) > 0.005 {
			t.Errorf("t for %d degrees of freedom is %v, want %v", freedom, got, want)
		}
	}
}
