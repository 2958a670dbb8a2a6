package auth

import "testing"

// TestGrant verifies that a grant is valid only for its own session and channel, and that
// it stays valid after the secret is rotated.
func TestGrant(t *testing.T) {
	old := newResumer(t, ResumeConfig{Secret: "the first secret, which has 32 bytes"}, newTestClock())
	r := newResumer(t, ResumeConfig{Secret: "the first secret, which has 32 bytes"}, newTestClock())
	r.Rotate("the second secret, which has 32 bytes")
	for _, by := range []*Resumer{old, r} {
		grant := by.Grant("demo", "s1", "room.1", 1766000000000)
		if first := by.Grant("demo", "s1", "room.1", 0); len(first) != 22 {
			t.Errorf("got %s, want 16 bytes in base64", first)
		}
		for _, c := range []struct {
			tenant, session, channel, grant string
			good                            bool
		}{
			{"demo", "s1", "room.1", grant, true},
			{"demo", "s1", "room.2", grant, false},
			{"demo", "s2", "room.1", grant, false},
			{"dem", "os1", "room.1", grant, false},
			{"demo", "s1", "room.1", grant + "AA", false},
			{"demo", "s1", "room.1", "", false},
			{"demo", "s1", "room.1", "none", false},
		} {
			if since, good := r.VerifyGrant(c.tenant, c.session, c.channel, c.grant); good != c.good || good && since != 1766000000000 {
				t.Errorf("%+v: got %d, %v", c, since, good)
			}
		}
	}
}

func TestGrantOfRetiredSecretExpires(t *testing.T) {
	clock := newTestClock()
	r := newResumer(t, ResumeConfig{Secret: previousSecret}, clock)
	old := r.Grant("demo", "s1", "room.1", 0)
	r.Rotate(testSecret)
	clock.Advance(retiredGrantTime)
	for grant, want := range map[string]bool{old: false, r.Grant("demo", "s1", "room.1", 0): true} {
		if _, got := r.VerifyGrant("demo", "s1", "room.1", grant); got != want {
			t.Errorf("got valid %t, want %t", got, want)
		}
	}
}
