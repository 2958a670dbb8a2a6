package config

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/settings"
	"hawser/proto/support/fingerprint"
)

// TestRevokedCredentials revokes one credential of each kind, and tries it again in another form.
func TestRevokedCredentials(t *testing.T) {
	der, err := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	publicKey := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	secret, hash := strings.Repeat("s", 32), strings.Repeat("ab", 32)
	parse := func(text string) Config {
		t.Helper()
		c, err := ParseShared(text, nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, c := range []struct {
		before, again string
		tenant        string
		admitsClients bool
	}{
		{"auth: {hmac_secret: " + secret + "}", "auth: {hmac_previous: " + secret + "}", "", true},
		{fmt.Sprintf("auth: {public_keys: [%q]}", publicKey),
			fmt.Sprintf("auth: {public_keys: [%q]}", "kid="+publicKey), "", true},
		{"centrifugo: {token_secret: " + secret + "}", "auth: {hmac_secret: " + secret + "}", "", true},
		{"pusher: {apps: [{id: shop, key: k, secret: " + secret + "}]}",
			"pusher: {apps: [{id: b, key: c, secret: " + secret + "}]}", "shop", true},
		{`applications: {keys: ["a:*:read:` + hash + `"]}`,
			`applications: {keys: ["b:acme:publish:` + strings.ToUpper(hash) + `"]}`, "", false},
		{"hooks: {token: " + secret + "}", "centrifugo: {api_key: " + secret + "}", "", false},
	} {
		before, again := parse(c.before), parse(c.again)
		if kept := before.RemovedBy(again); len(kept) > 0 {
			t.Errorf("%s: a credential that only moves counts as removed: %v", c.before, kept)
		}
		again.Revoked = before.RemovedBy(Default())
		if r := again.Revoked; len(r) != 1 || r[0].Tenant != c.tenant || AdmitsClients(r[0]) != c.admitsClients {
			t.Errorf("%s: got the revocations %v", c.before, r)
		}
		text := fmt.Sprint(again.Validate())
		if !strings.Contains(text, "was revoked") || strings.Contains(text, secret) {
			t.Errorf("%s: got %s, want a refusal that does not show the secret", c.again, text)
		}
	}
}

// TestRevokedInAnotherForm uses a revocation of release 0.5.0, which has only the hash of the API key.
func TestRevokedInAnotherForm(t *testing.T) {
	c, err := ParseShared("auth: {allow_anonymous: true}\ncentrifugo: {tenant: app, api_key: leaked}", nil)
	if err != nil {
		t.Fatal(err)
	}
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("leaked")))
	c.Revoked = []settings.Revocation{{Key: "applications.keys", Fingerprint: fingerprint.Of(hash)}}
	revoked := fingerprintsOf(c.Revoked)
	added, kept := c.FindAdded(Default(), revoked), c.FindAdded(c, revoked)
	if added != "centrifugo.api_key" || kept != "" {
		t.Errorf("got %q for a change that adds the key, and %q for one that keeps it", added, kept)
	}
	warnings := fmt.Sprint(c.Warnings())
	if err := c.Validate(); err != nil || !strings.Contains(warnings, "was revoked") {
		t.Errorf("stored settings: got %v and %s, want only a warning", err, warnings)
	}
	c.Source = FromFiles
	if err := c.Validate(); !strings.Contains(fmt.Sprint(err), "was revoked") {
		t.Errorf("a file: got %v, want a refusal", err)
	}
}

// TestRevokedAPIKeysGrantNothing covers a revoked key that release 0.5.0 has left in the stored settings.
func TestRevokedAPIKeysGrantNothing(t *testing.T) {
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("leaked")))
	other := "other:app:publish:" + strings.Repeat("ab", sha256.Size)
	c := Default()
	c.Centrifugo.APIKey, c.Applications.Keys = "leaked", []string{"web:app:publish:" + hash, other}
	if got := c.WithoutRevokedAPIKeys(); got.Centrifugo.APIKey == "" || len(got.Applications.Keys) != 2 {
		t.Error("a key was dropped without a revocation")
	}
	c.Revoked = []settings.Revocation{{Key: "applications.keys", Fingerprint: fingerprint.Of(hash)}}
	got := c.WithoutRevokedAPIKeys()
	if got.Centrifugo.APIKey != "" || !slices.Equal(got.Applications.Keys, []string{other}) {
		t.Errorf("got the keys %q and %v, want only the other one", got.Centrifugo.APIKey.Reveal(), got.Applications.Keys)
	}
	if !strings.HasPrefix(c.Applications.Keys[0], "web:") {
		t.Error("the original settings have changed")
	}
}

func TestDocumentFromInput(t *testing.T) {
	const path = "T000/Xq7PzLk2"
	text := "channels: [{pattern: news}]\nwebhooks: [{name: chat, url: 'https://slack.example/" + path + "'}]"
	d, _, err := LoadDocument(Sources{Base: Default(), File: "standard input", Input: strings.NewReader(text)})
	if err != nil || !strings.Contains(d.Text, "news") {
		t.Fatalf("got %q and %v", d.Text, err)
	}
	c, _ := ParseShared(d.Text, nil)
	if shown, err := c.FormatShared(func(string) string {
		return "hidden"
	}); err != nil || strings.Contains(shown, path) {
		t.Errorf("the webhook's path is not hidden (%v):\n%s", err, shown)
	}
	if _, _, err := LoadDocument(Sources{
		Base:  Default(),
		File:  "standard input",
		Input: strings.NewReader("\n"),
	}); err == nil {
		t.Error("empty input was accepted")
	}
}

func TestTooManyRules(t *testing.T) {
	text := "channels:\n"
	for i := range 300 {
		text += fmt.Sprintf("  - {pattern: room%d, subscribe: allow}\n", i)
	}
	_, err := Load(Sources{Base: Dev(), File: "rules", Input: strings.NewReader(text)})
	if !strings.Contains(fmt.Sprint(err), "at most 256 channel rules") {
		t.Errorf("got %.300v", err)
	}
}
