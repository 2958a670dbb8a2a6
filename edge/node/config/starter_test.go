package config

import (
	"strings"
	"testing"
	"time"

	"hawser/proto/support/channelrule"
)

// TestStarterIsSafe verifies that the starter configuration tightens the settings that are
// permissive by default.
func TestStarterIsSafe(t *testing.T) {
	text := strings.Replace(StarterWithKey("hwk_example"), "hmac_secret_file: secret", "hmac_secret: "+goodSecret, 1)
	c, err := Load(Sources{Base: Default(), File: writeFile(t, "hawser.yml", text)})
	if err != nil {
		t.Fatal(err)
	}
	if warnings := c.Warnings(); len(warnings) > 0 {
		t.Errorf("got warnings %q", warnings)
	}
	if c.Auth.AllowAnonymous || !IsLocal(c.Applications.Listen) || len(c.Applications.Keys) != 1 {
		t.Errorf("got allow_anonymous %v and applications %+v", c.Auth.AllowAnonymous, c.Applications)
	}
	for _, channel := range []string{"private-App.Models.User.17", "private.ann", "presence-room", "$secret", "chat:admins", "user:ann@example.org"} {
		if rule, _ := c.RuleOf(channel); rule.Subscribe == Allow || rule.Publish == Allow {
			t.Errorf("%s is open to every client by the rule %s", channel, rule.Pattern)
		}
	}
	for channel, want := range map[string]time.Duration{"state:doc:1": channelrule.Forever, "answer:1": 24 * time.Hour} {
		if rule, _ := c.RuleOf(channel); rule.StateAge != want {
			t.Errorf("%s has the state_age %v, want %v", channel, rule.StateAge, want)
		}
	}
	for _, rule := range c.Rules() {
		public := rule.Pattern == "chat" || rule.Pattern == "public:*" || rule.Pattern == "public.>"
		if (rule.Subscribe == Allow) != public || (rule.Publish == Allow) != public {
			t.Errorf("%s: got subscribe %s and publish %s, want only the public channels to be open", rule.Pattern, rule.Subscribe, rule.Publish)
		}
	}
}
