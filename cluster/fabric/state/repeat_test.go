package state_test

import "testing"

// TestRepeatKeepsItsPosition verifies that the response to a repeat does not hide another writer's change.
func TestRepeatKeepsItsPosition(t *testing.T) {
	a, b := openPair(t, nil)
	u := updateOf(set("k", "1"))
	u.Writer, u.Number, u.IfPosition = "0123456789abcdef", 1, a.write(set("k", "0"))
	first, err := a.try("ann", u)
	if err != nil {
		t.Fatal(err)
	}
	a.write(set("k", "2"))
	u.RetrySince = u.IfPosition
	if again, err := b.try("ann", u); err != nil || again.Seq != first.Seq || b.Stats().Repeated != 1 {
		t.Errorf("got %v and the error %v, want %v", again, err, first)
	}
	b.expectRead("k=2")
}
