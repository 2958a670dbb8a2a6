package config

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/cluster/settings"
	"hawser/edge/auth"
)

// TestDocumentIsComplete uses every key that can refer to a file. The document must have the same
// effect after the files are gone, and its redacted form must have no secret.
func TestDocumentIsComplete(t *testing.T) {
	pair, err := auth.GenerateKey("ES256")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"secret":  "PRIVATE ${HOME} 'quotes' \"too\" #: \u200b0123456789\r\n",
		"key.pem": "# kid=1\n" + pair.Public,
		"keys":    "# the backend\n" + devAppKey() + "\n",
		"whsec":   "whsec_PRIVATE" + strings.Repeat("A", 25) + "\n",
		"binary":  "\x00\xff",
		"hawser.yml": `
edge: {origins: ["*"], tls_cert_file: not-needed}
auth: {hmac_secret_file: secret, resume_secret: PRIVATE-resume, public_keys: [key.pem, one=key.pem], audience: ["true", "007"], leeway: 0s}
channels: []
applications: {keys_file: keys}
webhooks: [{name: a, url: "https://example.org/?token=PRIVATE", secrets_file: whsec}]
routes: [{rpc: "a.*", grpc: "grpc://example.org/a.A", token_file: secret, descriptor_file: binary, timeout: 1500ms}]
filters: [{name: f, file: binary, settings_file: secret, connect: true, memory: 65537}]
pusher: {apps: [{id: "1", key: k, secret_file: secret}]}
centrifugo: {token_public_key_file: key.pem, api_key_file: secret}
journal: {age: 1h}
`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sources := Sources{Base: Default(), File: filepath.Join(dir, "hawser.yml")}
	original, _ := Load(sources) // it does not have to be valid
	want, _ := original.Digests()
	d, unstored, err := LoadDocument(sources)
	if err != nil || strings.Join(unstored, " ") != "edge.tls_cert_file journal.age" {
		t.Fatalf("got the unstored keys %v and %v", unstored, err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	stored, err := original.WithSharedOf(Dev()).WithDocument(d)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := stored.Digests(); !maps.Equal(got, want) {
		t.Errorf("got the digests\n%v, want\n%v for\n%s", got, want, d.Text)
	}
	if again, err := stored.Document(); err != nil || again.Text != d.Text || len(again.Files) != 1 {
		t.Errorf("the document changes when it is read and written: %v\n%s\n%s", err, d.Text, again.Text)
	}
	if shown, err := stored.FormatShared(func(string) string { return "redacted" }); err != nil || strings.Contains(shown, "PRIVATE") {
		t.Errorf("a secret is shown: %v\n%s", err, shown)
	}
}

// TestDocumentReadsNoFiles verifies that the admin API gives no access to a node's files or its own keys.
func TestDocumentReadsNoFiles(t *testing.T) {
	for _, text := range []string{
		"auth: {hmac_secret_file: doc.go}",
		"auth: {public_keys: [doc.go]}",
		"applications: {keys_file: doc.go}",
		"webhooks: [{secrets_file: doc.go}]",
		"routes: [{token_file: doc.go}]",
		"routes: [{descriptor_file: doc.go}]",
		"filters: [{file: doc.go}]",
		"filters: [{settings_file: doc.go}]",
		"pusher: {apps: [{secret_file: doc.go}]}",
		"centrifugo: {token_public_key_file: doc.go}",
		"admin: {pprof: true}",
		"edge: {listen: ':1'}",
	} {
		if _, err := Default().WithDocument(settings.Document{Text: text}); err == nil {
			t.Errorf("%s: accepted", text)
		}
	}
}

func TestWithoutStoredKeys(t *testing.T) {
	got, err := withoutStoredKeys("auth: {leeway: &t 5s, hmac_secret_file: a}\nchannels: []\nedge:\n  origins: [a]\n  # Kept.\n  pong_timeout: *t\n")
	if want := "edge:\n  # Kept.\n  pong_timeout: 5s\n"; err != nil || got != want {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func TestDocumentErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "hawser.yml")
	for text, want := range map[string]string{
		"auth: {hmac_secret_file: doc.go}": "no such file in the configuration directory", // it is in the working directory
		"hooks: {token:PRIVATE}":           "add a space",
		"routes: [{token:PRIVATE}]":        "add a space",
		"hooks: {token: *PRIVATE}":         "put the value in quotes",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, err := LoadDocument(Sources{Base: Default(), File: file})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "PRIVATE") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
