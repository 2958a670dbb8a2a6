package peer_test

import (
	"testing"
)

// TestSetIncarnation verifies that existing probe connections report the new incarnation.
func TestSetIncarnation(t *testing.T) {
	a, b := open(t, "n1", nil), open(t, "n2", nil)
	for _, set := range []struct{ to, want uint64 }{{7, 7}, {3, 7}, {8, 8}} {
		b.SetIncarnation(set.to)
		answer, _, err := a.Probe(t.Context(), "n2", b.Addr())
		if err != nil || answer.GetIncarnation() != set.want {
			t.Errorf("set to %d: got %v, %v, want %d", set.to, answer, err, set.want)
		}
	}
}
