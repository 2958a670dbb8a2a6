package resumesecret

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/node/component"
	"hawser/edge/node/config"
)

func open(c config.Config, inherited string) (k *Keeper, logged string) {
	var log bytes.Buffer
	env := component.Env{Config: func() config.Config { return c }, Log: slog.New(slog.NewTextHandler(&log, nil))}
	return Open(env, inherited), log.String()
}

func newConfig(t *testing.T) (c config.Config, path string) {
	c.Node.DataDir = t.TempDir()
	return c, filepath.Join(c.Node.DataDir, FileName)
}

func TestSecretIsKeptPrivate(t *testing.T) {
	c, path := newConfig(t)
	first, _ := open(c, "")
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	second, logged := open(c, "")
	if second.Secret() != first.Secret() || logged != "" {
		t.Errorf("a restart has changed the secret, or logged %q", logged)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v and %v, want a file that only its owner can read", info, err)
	}
}

func TestDamagedFileIsReplaced(t *testing.T) {
	for _, text := range []string{"", "SHORT", strings.Repeat("\x00", 53)} {
		c, path := newConfig(t)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		k, logged := open(c, "")
		if saved, err := Read(c.Node.DataDir); err != nil || saved != k.Secret() || !strings.Contains(logged, "damaged") {
			t.Errorf("%q: got %v and the log %q, want a new secret and a warning", text, err, logged)
		}
	}
}

func TestUnwritableDirectory(t *testing.T) {
	c, path := newConfig(t)
	if err := os.Mkdir(path, 0o700); err != nil { // unlike permissions, this also stops root
		t.Fatal(err)
	}
	if k, logged := open(c, ""); k.Secret() == "" || !strings.Contains(logged, "cannot save") {
		t.Errorf("got the log %q, want a secret in memory and a warning", logged)
	}
}

func TestConfiguredSecretRemovesFile(t *testing.T) {
	c, path := newConfig(t)
	k, _ := open(c, "")
	for _, step := range []struct {
		configured string
		hasFile    bool
	}{{k.Secret(), true}, {"another secret", false}, {"", true}} {
		c.Auth.ResumeSecret = config.Secret(step.configured)
		if err := k.Reload(c); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(path); (err == nil) != step.hasFile {
			t.Errorf("auth.resume_secret %q: got %v, want a file: %v", step.configured, err, step.hasFile)
		}
	}
}
