package session

import "testing"

func TestFirstRuleThatMatchesDecides(t *testing.T) {
	rules := []Rule{
		{Pattern: "chat.private", Subscribe: Refuse},
		{Pattern: "chat.*", Subscribe: ByToken},
		{Pattern: "log.>", Subscribe: Allow},
	}
	for channel, want := range map[string]string{
		"chat.private": "chat.private", "chat.red": "chat.*", "log.a.b": "log.>", "log": "", "chat.red.1": "", "news": "",
	} {
		if r, known := FindRule(rules, channel); r.Pattern != want || known != (want != "") {
			t.Errorf("%s: got rule %q, known %v, want %q", channel, r.Pattern, known, want)
		}
	}
}

func TestAccessGrants(t *testing.T) {
	patterns := []string{"chat.red", "log.>"}
	for _, c := range []struct {
		access   Access
		patterns []string
		channel  string
		want     bool
	}{
		{Refuse, patterns, "chat.red", false},
		{Allow, nil, "chat.red", true},
		{ByToken, nil, "chat.red", false},
		{ByToken, patterns, "chat.red", true},
		{ByToken, patterns, "chat.blue", false},
		{ByToken, patterns, "log.a.b", true},
		{ByUser, patterns, "chat.red", false},
		{Access(9), patterns, "chat.red", false},
	} {
		if got := new(Session).hasAccess(c.access, ">", c.patterns, c.channel); got != c.want {
			t.Errorf("access %d of %v on %s: got %v, want %v", c.access, c.patterns, c.channel, got, c.want)
		}
	}
}
