package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// checkNotes runs "config check" on hawser.yml, and requires one note for each of the wanted texts.
func checkNotes(t *testing.T, want ...string) {
	t.Helper()
	r := run("config", "check", "hawser.yml")
	if r.Code != command.ExitOK || r.Stdout != "hawser.yml: ok\n" {
		t.Fatalf("got %+v, want a valid file", r)
	}
	notes := strings.Split(r.Stderr, "hawser: note: ")[1:]
	if !slices.EqualFunc(notes, want, strings.Contains) {
		t.Errorf("got the notes %q, want %q", notes, want)
	}
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: "hawser.yml"})
	if err != nil {
		t.Fatal(err)
	}
	for _, warning := range cfg.Warnings() {
		if slices.Contains(notes, warning+"\n") {
			t.Errorf("a node would log the note %q", warning)
		}
	}
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckNamesClosedDefaults(t *testing.T) {
	const hook, rules = `hooks: {url: "https://app.example.org", connect: true}` + "\n", `channels: [{pattern: ">", subscribe: token}]` + "\n"
	const outbox = `outbox: {url: "postgres://db.example.org/shop", tenants: [app]}`
	t.Chdir(t.TempDir())
	for text, want := range map[string][]string{
		hook: {"subscribing needs a grant", "claims from the connect hook are dropped"},
		hook + rules + "auth: {app_claims: [role]}": nil,
		"auth: {allow_anonymous: true}":             nil,
		"auth: {allow_anonymous: true}\n" + outbox:  nil,
	} {
		writeFiles(t, map[string]string{"hawser.yml": text})
		checkNotes(t, want...)
	}
}

func TestNewTranslationHasNoNotes(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, map[string]string{"config.yaml": `
client: {token: {hmac_secret_key: hush}, proxy: {refresh: {enabled: true, endpoint: "https://app.example.org"}}}
channel:
  namespaces: [{name: chat, presence: true, allow_presence_for_client: true, allow_publish_for_client: true}]`})
	translation := run("config", "starter", "--from-centrifugo", "config.yaml").Stdout
	writeFiles(t, map[string]string{"hawser.yml": translation})
	checkNotes(t)
}
