package config

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const placeholderText = "$A_SECRET_THAT_NOBODY_HAS_EXPANDED_YET"

func wantMisreading(t *testing.T, s Sources, want string) {
	t.Helper()
	s.Base = good()
	_, err := Load(s)
	if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "k5f1") {
		t.Errorf("got %q, want %q without the value", got, want)
	}
}

func TestPlaceholderInEverySource(t *testing.T) {
	secretFile := writeFile(t, "secret", placeholderText+"\n")
	for _, k := range Keys(Default()) {
		if k.Type != typeSecret {
			continue
		}
		file := writeFile(t, "hawser.yml", fmt.Sprintf("%s:\n  %s: %s", k.Section(), k.name(), placeholderText))
		want := k.Path + " is a placeholder"
		wantMisreading(t, Sources{File: file}, "hawser.yml:2: "+want)
		wantMisreading(t, Sources{EnvFile: writeFile(t, "node.env", k.Env+"="+placeholderText)}, "node.env:1: "+want)
		wantMisreading(t, Sources{Environ: []string{k.Env + "=" + placeholderText}}, k.Env+": "+want)
		wantMisreading(t, Sources{Flags: map[string]string{k.Path: placeholderText}}, "--"+want)
		wantMisreading(t, Sources{Flags: map[string]string{k.Path + fileSuffix: secretFile}}, want)
	}
	for text, want := range map[string]string{
		"pusher:\n  apps:\n    - id: a\n      secret: ${SECRET}":     "hawser.yml:4: pusher.apps[0].secret",
		"pusher: {apps: [{id: a, secret_file: " + secretFile + "}]}": "pusher.apps[0].secret",
		"webhooks: [{name: a, secrets: [x, '{{ key }}']}]":           "webhooks[0].secrets[1]",
		"webhooks: [{name: a, secrets_file: " + secretFile + "}]":    "webhooks[0].secrets[0]",
		"routes: [{rpc: a, token_file: " + secretFile + "}]":         "routes[0].token",
		"centrifugo: {proxies: [{static_headers: ['A: $TOKEN']}]}":   "centrifugo.proxies[0].static_headers[0]",
	} {
		wantMisreading(t, Sources{File: writeFile(t, "hawser.yml", text)}, want+" is a placeholder")
	}
	wantMisreading(t, Sources{Environ: []string{"HAWSER_AUTH_HMAC_SECRET=/run/secrets/hawser_auth_hmac_secret"}},
		"auth.hmac_secret is a file path")
	wantMisreading(t, Sources{File: writeFile(t, "hawser.yml", "pusher: {apps: [{id: a, secret: /run/secrets/pusher}]}")},
		"pusher.apps[0].secret is a file path")
	random := writeFile(t, "hawser.yml", "auth: {hmac_secret: 'x7${b}Kq"+goodSecret+"'}")
	if _, err := Load(Sources{Base: Default(), File: random}); err != nil {
		t.Errorf("a random secret is refused: %v", err)
	}
}

func TestUnknownTags(t *testing.T) {
	const text = "hooks:\n  token: !k5f1\n"
	file := writeFile(t, "hawser.yml", text)
	wantMisreading(t, Sources{File: file}, "hawser.yml:2: hooks.token starts with !")
	wantMisreading(t, Sources{Environ: []string{"HAWSER_PUSHER_APPS=[{id: a, secret: !ENV k5f1}]"}},
		"HAWSER_PUSHER_APPS: pusher.apps[0].secret starts with !")
	_, _, applied := LoadDocument(Sources{Base: Default(), File: file})
	_, sent := ParseShared(text, nil)
	for _, err := range []error{applied, sent} {
		if !strings.Contains(fmt.Sprint(err), "2: hooks.token starts with !") {
			t.Errorf("stored settings: got %v, want a refusal of the tag", err)
		}
	}
	standard := writeFile(t, "hawser.yml", "nats: {token: '!k5f1', prefix: !!str 12}")
	if c, err := Load(Sources{Base: good(), File: standard}); err != nil || c.NATS.Token != "!k5f1" {
		t.Errorf("quotes and a standard tag: %v", err)
	}
}

func TestMissingQuotes(t *testing.T) {
	for text, want := range map[string]string{
		"edge:\n  origins: *\n":                                       ":2: has a value that starts with *",
		"edge:\n  origins: [*]\n":                                     ":2: has a value that starts with *",
		"edge:\n  origins:\n    - 'a, *'\n    - *.example.com\n":      ":4: has a value that starts with *",
		"edge:\n  origins: [\n    https://a.org,\n    *.b.org\n  ]\n": ":4: has a value that starts with *",
		"node: {id: &a x, release: *a}\nnats: {token: @k5f1}\n":       ":2: has a value that starts with @",
		"nats:\n  token: !k5f1^{\n":                                   ":2: has a value that starts with !",
		"nats:\n  token: *k5f1\n":                                     ":2: a value starts with *",
		"node: {id: &a x, release: *a}\nedge: [\n":                    "yaml: line 2: did not find expected",
	} {
		wantMisreading(t, Sources{File: writeFile(t, "hawser.yml", text)}, want)
	}
}

// The data directory of an earlier release does not make a misreading acceptable.
func TestMisreadingsOfAnUpgradedNode(t *testing.T) {
	dir := t.TempDir()
	file := writeFile(t, "hawser.yml", "nats:\n  token: !k5f1\npusher: {apps: [{id: a, key: a, secret: "+placeholderText+"}]}")
	for name, text := range map[string]string{
		"node.json":          `{"node":"a","checked_set":5}`,
		"tolerated-settings": fmt.Sprintf("%x\n", sha256.Sum256([]byte("pusher.apps.secret\x00"+placeholderText))),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := Sources{File: file, Flags: map[string]string{"node.data_dir": dir}}
	wantMisreading(t, s, "pusher.apps[0].secret is a placeholder")
	wantMisreading(t, s, "nats.token starts with !")
}

func TestNATSWithoutCredentials(t *testing.T) {
	file := writeFile(t, "hawser.yml", "nats: {listen: ':4222'}")
	for variable, want := range map[string]string{
		"HAWSER_NATS_TOKEN=":  "127.0.0.1:4222",
		"HAWSER_NATS_TOKEN=t": ":4222",
	} {
		c, err := Load(Sources{Base: good(), File: file, Environ: []string{variable}})
		if err != nil || c.NATS.Listen != want {
			t.Errorf("%s: got %q and %v, want %q", variable, c.NATS.Listen, err, want)
		}
	}
	if _, _, err := loadEnviron("HAWSER_NATS_LISTEN=:4222"); err == nil {
		t.Error("a variable opens NATS without credentials")
	}
}
