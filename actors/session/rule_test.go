package session

import (
	"testing"

	"hawser/proto/support/channelrule"
)

// Short names for the values in the rules of tests.
const (
	Refuse, Allow, ByToken, ByApp = channelrule.Refuse, channelrule.Allow, channelrule.ByToken, channelrule.ByApp
	ToApp, ToChannel              = channelrule.ToApp, channelrule.ToChannel
)

func TestAccessGrants(t *testing.T) {
	patterns := []string{"chat.red", "log.>"}
	for _, c := range []struct {
		access   channelrule.Access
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
		{channelrule.ByUser, patterns, "chat.red", false},
		{"other", patterns, "chat.red", false},
	} {
		if got := new(Session).hasAccess(c.access, ">", c.patterns, c.channel); got != c.want {
			t.Errorf("access %s of %v on %s: got %v, want %v", c.access, c.patterns, c.channel, got, c.want)
		}
	}
}
