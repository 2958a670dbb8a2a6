package clients

import (
	"testing"

	"hawser/sim/scenario"
)

// TestKinds verifies that the scenario language defines every implemented attack as a
// hostile client kind.
func TestKinds(t *testing.T) {
	for name := range attacks {
		if kind := scenario.KindNamed(name); kind == nil || !kind.Hostile {
			t.Errorf("%s: want a hostile kind of the scenario language", name)
		}
	}
	if attacks["sdk"] != nil {
		t.Error("sdk is a hostile kind: want a client that behaves")
	}
}
