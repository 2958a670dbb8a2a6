package bus

import (
	"strings"
	"testing"

	"hawser/proto/names"
)

func TestParseSubject(t *testing.T) {
	s := NewSubjects("hw", "n1")
	for _, c := range []struct {
		subject      string
		kind         Kind
		tenant, name string
	}{
		{"hw.fire.acme.room", KindFire, "acme", "room"},
		{"hw.fire.acme.a.b.c", KindFire, "acme", "a.b.c"},
		{"hw.user.acme.ann", KindUser, "acme", "ann"},
		{"hw.user.acme.ann%40example%2Eorg", KindUser, "acme", "ann@example.org"},
		{"hw.user.acme.ann@example.org", KindUser, "acme", "ann@example.org"},
		{"hw.user.acme.ann%40example.org", KindUser, "acme", "ann@example.org"},
		{"hw.user.acme.auth0|5f7c.x", KindUser, "acme", "auth0|5f7c.x"},
		{"hw.user.acme.50%", KindUser, "acme", "50%"},
		{"hw.user.acme.a%0Ab", KindForeign, "", ""},
		{"hw.user.acme." + strings.Repeat("u", 256), KindForeign, "", ""},
		{"hw.session.acme.s-1_x", KindSession, "acme", "s-1_x"},
		{"_hw.canary.n1", KindCanary, "", ""},
		{"_hw.canary.n2", KindForeign, "", ""},
		{"hw.fire.acme", KindForeign, "", ""},
		{"hw.fire.acme.", KindForeign, "", ""},
		{"hw.fire..room", KindForeign, "", ""},
		{"hw.fire.acme.*", KindForeign, "", ""},
		{"hw.fire.acme.a.>", KindForeign, "", ""},
		{"hw.fire.acme." + strings.Repeat("a.", 128) + "a", KindForeign, "", ""},
		{"hw.fire.acme.a%3Ab", KindForeign, "", ""},
		{"hw.pub.acme.a:b%20c.%", KindPub, "acme", "a:b c."},
		{"hw.in.acme.room", KindForeign, "", ""},
		{"hwx.fire.acme.room", KindForeign, "", ""},
		{"", KindForeign, "", ""},
	} {
		k, tenant, name := s.Parse(c.subject)
		if k != c.kind || tenant != c.tenant || name != c.name {
			t.Errorf("%s: got %d %q %q, want %d %q %q", c.subject, k, tenant, name, c.kind, c.tenant, c.name)
		}
	}
}

// FuzzParseSubject verifies that Parse returns only valid names, and that those names map
// back to the original subject.
func FuzzParseSubject(f *testing.F) {
	for _, seed := range []string{"hw.fire.acme.room", "hw.user.acme.a%40b", "hw.session.acme.s", "_hw.canary.n1", "hw.user..", "hw.user.acme.%"} {
		f.Add(seed)
	}
	s := NewSubjects("hw", "n1")
	f.Fuzz(func(t *testing.T, subject string) {
		k, tenant, name := s.Parse(subject)
		if k == KindForeign || k == KindCanary {
			if tenant != "" || name != "" {
				t.Errorf("%q: got names %q %q without a kind", subject, tenant, name)
			}
			return
		}
		if err := names.CheckTenant(tenant); err != nil {
			t.Errorf("%q: %v", subject, err)
		}
		switch k {
		case KindFire:
			if back, err := s.FireSubject(tenant, name); err != nil || back != subject {
				t.Errorf("%q: back is %q, %v", subject, back, err)
			}
		case KindUser:
			if err := names.CheckUser(name); err != nil {
				t.Errorf("%q: %v", subject, err)
			}
			if _, _, again := s.Parse(s.User + tenant + "." + names.EscapeUser(name)); again != name {
				t.Errorf("%q: escaped and parsed is %q, want %q", subject, again, name)
			}
		case KindSession:
			if err := CheckSession(name); err != nil {
				t.Errorf("%q: %v", subject, err)
			}
		}
	})
}
