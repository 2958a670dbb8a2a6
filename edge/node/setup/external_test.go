package setup

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/proto/textfile"
)

func newExternalMachine(t *testing.T, settings map[string]string) *Machine {
	m := newMachine(t)
	delete(m.Settings, "nats.cluster_listen")
	maps.Copy(m.Settings, settings)
	return m
}

// TestNATSSecretsAreKeptInFiles covers a new hawser.yml and the operator's own.
func TestNATSSecretsAreKeptInFiles(t *testing.T) {
	const secret = "hush/1"
	file := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(file, []byte(secret+"\n"), 0o600))
	for _, settings := range []map[string]string{
		{"nats.url": "nats://a,nats://b", "nats.user": "ann", "nats.password": secret},
		{"nats.url": "nats://a,nats://b", "nats.user": "ann", "nats.password_file": file},
		{"nats.url": "nats://a,nats://b", "nats.token": secret},
		{"nats.url": "nats://a,nats://b", "nats.token_file": file},
		{"nats.url": "nats://ann:hush%2F1@a, nats://ann:hush%2F1@b"},
		{"nats.url": "nats://hush%2F1@a,nats://b"},
	} {
		for _, own := range []string{"", "auth: {allow_anonymous: true}\n"} {
			m := newExternalMachine(t, settings)
			if own != "" {
				must(t, textfile.Replace(m.configFile(), []byte(own)))
			}
			n := prepare(t, m).NATS
			if n.URL != "nats://a,nats://b" || n.Password.Reveal()+n.Token.Reveal() != secret ||
				(n.User == "ann") != (n.Password != "") {
				t.Errorf("%v: got %+v", settings, n)
			}
			tree := readTree(t, m.ConfigDir)
			text := tree["/hawser.yml"] + tree["/node.env"]
			if strings.Contains(text, "hush") || strings.Contains(text, file) {
				t.Errorf("%v: the configuration has the secret or its original file:\n%s", settings, text)
			}
		}
	}
}

func TestNATSPasswordIsNotInvented(t *testing.T) {
	lost := newExternalMachine(t, map[string]string{"nats.url": "nats://a", "nats.user": "ann", "nats.password": "hush"})
	prepare(t, lost)
	m := restore(t, readTree(t, lost.ConfigDir), "hawser.yml")
	delete(m.Settings, "nats.cluster_listen")
	wantError(t, tryToPrepare(t, m), "nats.password_file: secrets/nats.secret: no such file")
}
