package event

import "testing"

// TestKinds verifies that every event kind has a unique name for traces.
func TestKinds(t *testing.T) {
	if got, want := len(Kinds()), int(Note); got != want {
		t.Errorf("got %d kinds with a name, want all %d", got, want)
	}
	names := make(map[string]Kind)
	for _, k := range Kinds() {
		if other, ok := names[k.String()]; ok || k.String() == "" || k.Description() == "" {
			t.Errorf("kind %d: got name %q, meaning %q; want both, and no name of %d", k, k, k.Description(), other)
		}
		names[k.String()] = k
	}
	if got := Kind(250).String(); got != "kind(250)" {
		t.Errorf("got %q, want kind(250)", got)
	}
}
