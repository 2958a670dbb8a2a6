package config

import (
	"fmt"
	"strings"
	"testing"
)

func loadPusher(t *testing.T, text string) (Config, error) {
	t.Helper()
	return Load(Sources{Base: Default(), File: writeFile(t, "hawser.yml", text)})
}

const shopApp = "pusher: {apps: [{id: shop, key: k, secret: a-secret-of-the-tests}]}\n"

func TestPusherErrors(t *testing.T) {
	for apps, want := range map[string]string{
		"{id: a, key: k}":                                                   `pusher.apps[0].secret "": set either secret or secret_file`,
		"{id: a, key: 'k:', secret: hunter2}":                               "pusher.apps[0].key k:: must consist of",
		"{id: health, key: k, secret: s}":                                   "pusher.apps[0].tenant health: is a reserved name",
		"{id: a, key: k, secrets: s}":                                       `(did you mean "secret"?)`,
		"{id: a, key: k, secret_file: none}":                                "none: no such file",
		"{id: a, key: k, secret: s}, {id: b, key: l, secret: s, tenant: a}": "pusher.apps[1].tenant a: is already used by pusher.apps[0]",
	} {
		if _, err := loadPusher(t, "pusher: {apps: ["+apps+"]}"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", apps, err, want)
		}
	}
}

func TestPusherSecretFile(t *testing.T) {
	c, err := loadPusher(t, "pusher: {apps: [{id: shop, key: k, secret_file: "+writeFile(t, "secret", "short\n")+"}]}")
	if err != nil {
		t.Fatal(err)
	}
	if apps, err := c.Pusher.ReadApps(); err != nil || apps[0].Secret != "short" || apps[0].Tenant != "shop" {
		t.Errorf("got %+v, %v", apps, err)
	}
	if got := strings.Join(c.Warnings(), "\n"); !strings.Contains(got, "pusher.apps[0].secret: the secret is shorter") {
		t.Errorf("got the warnings %q, want one about the secret", got)
	}
}

func TestImpliedRules(t *testing.T) {
	const open = "[{pattern: '>', subscribe: allow, presence: true, class: history}]"
	for _, c := range []struct{ rules, tenant, channel, want string }{
		{"[]", "shop", "news", "allow fire"},
		{"[]", "other", "news", " "},
		{"[]", "shop", "private-a.b", "token fire"},
		{"[]", "shop", "presence-cache-a", "token history presence"},
		{"[]", "shop", "#server-to-user-a.b", "user fire"},
		{open, "shop", "private-a", "token history"},
		{open, "shop", "#server-to-user-a", "user history"},
		{open, "other", "private-a", "allow history presence"},
		{"[{pattern: '*.x', subscribe: allow}]", "shop", "private-a.x", "token fire"},
		{"[{pattern: '*.x', subscribe: allow}]", "shop", "#server-to-user-a.x", "user fire"},
		{"[{pattern: 'p*', subscribe: allow}]", "shop", "presence-a", "token fire presence"},
		{"[{pattern: '>', subscribe: refuse}]", "shop", "news", "refuse fire"},
		{"[{pattern: 'presence-a*', subscribe: refuse}]", "shop", "presence-ab", "refuse fire presence"},
		{"[{pattern: 'cache-a*', subscribe: allow}]", "shop", "cache-ab", "allow fire"},
		{"[{pattern: 'cache-a*', subscribe: allow}]", "shop", "cache-b", "allow history"},
	} {
		cfg, err := loadPusher(t, shopApp+"channels: "+c.rules)
		if err != nil {
			t.Fatal(err)
		}
		r, _ := cfg.Resolve().EffectiveRuleOf(c.tenant, c.channel)
		got := fmt.Sprintf("%s %s", r.Subscribe, r.Class)
		if r.Presence {
			got += " presence"
		}
		if got != c.want {
			t.Errorf("%s, %s/%s: got %q, want %q", c.rules, c.tenant, c.channel, got, c.want)
		}
	}
}

// TestDevAppKeepsRules verifies that "hawser dev" adds neither public channels nor streams.
func TestDevAppKeepsRules(t *testing.T) {
	c := Dev()
	c.Channels = []ChannelRule{{Pattern: "news", Subscribe: Allow}}
	if _, known := c.EffectiveRuleOf("demo", "other"); known || len(c.Streams()) > 0 {
		t.Errorf("got known=%v and the streams %v, want neither", known, c.Streams())
	}
}

func TestCacheChannelsCauseNoWarning(t *testing.T) {
	c, err := loadPusher(t, shopApp+"nats: {url: 'nats://127.0.0.1:4222'}")
	if err != nil {
		t.Fatal(err)
	}
	if c = c.Resolve(); len(c.Streams()) != 4 || c.subjectWarning() != nil {
		t.Errorf("got the streams %v and the warning %q, want four streams and no warning", c.Streams(), c.subjectWarning())
	}
}
