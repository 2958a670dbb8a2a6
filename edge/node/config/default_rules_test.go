package config

import (
	"fmt"
	"strings"
	"testing"

	"hawser/proto/support/channelrule"
)

func wantAccess(t *testing.T, what string, c Config, want channelrule.Access) {
	t.Helper()
	if rule, _ := c.Resolve().EffectiveRuleOf("demo", "user:bob"); rule.Subscribe != want {
		t.Errorf("%s: got \"subscribe: %s\", want %s", what, rule.Subscribe, want)
	}
}

func mustParseEdited(t *testing.T, text string) Config {
	t.Helper()
	c, err := ParseEdited(text, nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return c
}

func TestDefaultRuleFollowsAuthentication(t *testing.T) {
	for text, want := range map[string]channelrule.Access{
		"{}":                                     Allow,
		"hooks: {url: 'http://app', rpc: [a.b]}": Allow,
		"routes: [{rpc: a.b, nats: a}]":          Allow,
		"centrifugo: {tenant: demo, anonymous: allow}":           Allow,
		"auth: {hmac_secret: " + goodSecret + "}":                ByToken,
		"auth: {jwks_url: 'https://id.example.org'}":             ByToken,
		"hooks: {url: 'http://app', connect: true}":              ByToken,
		"paths: [{path: a, raw: text}]":                          ByToken,
		"routes: [{rpc: a.b, nats: a, authenticates: true}]":     ByToken,
		"filters: [{name: a, connect: true}]":                    ByToken,
		"pusher: {apps: [{id: a, key: a, tenant: demo}]}":        ByToken,
		"centrifugo: {tenant: demo, token_secret: k5f1}":         ByToken,
		"centrifugo: {tenant: demo, proxies: [{type: connect}]}": ByToken,
		"channels: [{pattern: '>', subscribe: token}]":           ByToken,

		"pusher: {apps: [{id: a, key: a, tenant: demo, public_channels: true}]}": Allow,
	} {
		c := mustParseEdited(t, text)
		c.Auth.AllowAnonymous = true
		wantAccess(t, text, c, want)
	}
	open := Default().Resolve()
	open.Auth.PublicKeys = []string{"key.pem"}
	wantAccess(t, "a public key that was added later", open, ByToken)
}

func TestRuleNeedsSubscribe(t *testing.T) {
	_, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", "channels: [{pattern: '>'}]")})
	if !strings.Contains(fmt.Sprint(err), "channels[0].subscribe") {
		t.Errorf("got %v, want a refusal of the rule", err)
	}
}

// Stored settings must keep an open rule apart from a missing one.
func TestStoredDefaultRule(t *testing.T) {
	const auth, open = "auth: {hmac_secret: " + goodSecret + "}\n", "channels: [{pattern: '>', subscribe: allow, publish: refuse}]"
	store := func(c Config) Config {
		d, err := c.Document()
		if err == nil {
			c, err = Default().WithDocument(d)
		}
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	former, err := ParseShared(auth+open, nil)
	if err != nil {
		t.Fatal(err)
	}
	wantAccess(t, "stored by release 0.7.0", former, ByToken)
	wantAccess(t, "written by an operator", store(store(mustParseEdited(t, auth+open))), Allow)
	anonymous := store(mustParseEdited(t, "auth: {allow_anonymous: true}").Resolve())
	wantAccess(t, "anonymous clients only", anonymous, Allow)
	anonymous.Auth.HMACSecret = goodSecret
	wantAccess(t, "a secret that was added later", store(anonymous), ByToken)

	dev := Dev()
	dev.IsDev = true
	wantAccess(t, "no rules in hawser dev", store(mustParseEdited(t, auth)).WithDevDefaults(dev), Allow)
	closed := store(mustParseEdited(t, "channels: [{pattern: '>', subscribe: token}]"))
	wantAccess(t, "a closed rule in hawser dev", closed.WithDevDefaults(dev), ByToken)
}
