package writes

import (
	"testing"
	"time"
)

// TestScopedIDIsUnique uses all IDs of up to five characters, which can contain a space, unlike idempotency keys.
func TestScopedIDIsUnique(t *testing.T) {
	ids := []string{"a", ".", " ", ":"}
	for i := 0; len(ids[i]) < 5; i++ {
		ids = append(ids, ids[i]+"a", ids[i]+".", ids[i]+" ", ids[i]+":")
	}
	seen := map[string][2]string{}
	for _, channel := range []string{"a", "a.a", "a.a.a", "a:", "a a", "a."} {
		for _, id := range ids {
			scoped := scopedID("t", channel, id)
			if other, exists := seen[scoped]; exists {
				t.Fatalf("%q on %q collides with %q", id, channel, other)
			}
			seen[scoped] = [2]string{id, channel}
			if again := scopedID("t", channel, scoped); again != scoped {
				t.Fatalf("a second node turns %q into %q", scoped, again)
			}
		}
	}
}

func TestPlainIDsEnd(t *testing.T) {
	var p PlainIDs
	now := time.Now()
	for _, step := range []struct{ after, extend, want time.Duration }{
		{0, 0, 0},
		{0, time.Minute, time.Minute},
		{20 * time.Second, time.Second, 40 * time.Second},
		{time.Minute, 0, 0},
	} {
		p.Extend(now.Add(step.after), step.extend)
		if got := p.Remaining(now.Add(step.after)); got != step.want {
			t.Errorf("%+v: got %v", step, got)
		}
	}
}
