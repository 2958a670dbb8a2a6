package embedded

import (
	"testing"
	"time"
)

func TestLogEnd(t *testing.T) {
	var end logEnd
	now := time.Unix(1000, 0)
	for _, step := range []struct {
		name        string
		term, index uint64
		hasGrown    bool
		unchanged   time.Duration
	}{
		{"a new group has an empty log", 0, 0, false, 0},
		{"it has still heard nothing", 0, 0, false, time.Second},
		{"a new term", 1, 1, false, 0},
		{"a further entry", 1, 2, true, 0},
		{"no further entry", 1, 2, false, time.Second},
	} {
		now = now.Add(time.Second)
		if hasGrown, unchanged := end.update(step.term, step.index, 1, now); hasGrown != step.hasGrown || unchanged != step.unchanged {
			t.Errorf("%s: got %v and %v, want %v and %v", step.name, hasGrown, unchanged, step.hasGrown, step.unchanged)
		}
	}
	if hasGrown, unchanged := end.update(1, 2, 2, now.Add(time.Minute)); hasGrown || unchanged != 0 {
		t.Errorf("an entry has been applied: got %v and %v, want false and 0", hasGrown, unchanged)
	}
}
