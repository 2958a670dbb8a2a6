package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
	"hawser/edge/node/config"
)

// TestStarter follows the instructions in the starter file's comments. It also tests --out,
// which performs all of those steps.
func TestStarter(t *testing.T) {
	t.Chdir(t.TempDir())
	printed := run("config", "starter")
	if err := os.WriteFile("hawser.yml", []byte(printed.Stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := run("config", "check", "hawser.yml"); !strings.Contains(r.Stderr, ": auth.hmac_secret_file: secret: no such file") {
		t.Errorf("without a secret: %+v", r)
	}
	for line := range strings.Lines(printed.Stdout) {
		_, line, found := strings.Cut(line, ": hawser ")
		if !found {
			continue
		}
		if r := run(strings.Fields(strings.ReplaceAll(line, "'", ""))...); r.Code != command.ExitOK {
			t.Errorf("hawser %s: %+v", line, r)
		}
	}
	if r := run("config", "check", "hawser.yml"); r != (commandtest.Result{Stdout: "hawser.yml: ok\n"}) {
		t.Errorf("check: %+v", r)
	}
	if lines := strings.Count(printed.Stdout, "\n"); lines > 25 {
		t.Errorf("%d lines: want few", lines)
	}

	t.Chdir(t.TempDir())
	if r := run("config", "starter", "--out", "hawser.yml"); r.Code != command.ExitOK || r.Stdout != "secret\napi-key\nhawser.yml\n" {
		t.Errorf("--out: %+v", r)
	}
	if r := run("config", "check", "hawser.yml"); r != (commandtest.Result{Stdout: "hawser.yml: ok\n"}) {
		t.Errorf("check: %+v", r)
	}
	before, _ := os.ReadFile(config.StarterSecret)
	again := run("config", "starter", "--out", "hawser.yml")
	after, err := os.ReadFile(config.StarterSecret)
	if again.Code != command.ExitFailed || err != nil || string(before) != string(after) || len(before) < 32 {
		t.Errorf("again: %+v, %v", again, err)
	}
}

func TestStarterAPIKey(t *testing.T) {
	t.Chdir(t.TempDir())
	keyPattern := regexp.MustCompile(`hwk_\w+`)
	printed := run("config", "starter")
	first := keyPattern.FindString(printed.Stderr)
	if first == "" || printed.Stdout != config.StarterWithKey(first) || printed.Stdout == config.Starter || strings.Contains(printed.Stdout, first) {
		t.Errorf("got %+v, want the key on standard error and only its hash in the configuration", printed)
	}

	key := keyPattern.FindString(run("config", "starter", "--out", "hawser.yml").Stderr)
	if saved, err := os.ReadFile(config.StarterAPIKey); err != nil || key == first || string(saved) != key+"\n" {
		t.Errorf("got %q, %v, want the new key %q", saved, err, key)
	}
	if info, err := os.Stat(config.StarterAPIKey); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v, want mode 0600", info, err)
	}
	if r := run("config", "starter", "--out", "second.yml"); r.Code != command.ExitOK || r.Stderr != "" {
		t.Errorf("got %+v, want the key to be reused and not printed again", r)
	}
	for _, file := range []string{"hawser.yml", "second.yml"} {
		if text, err := os.ReadFile(file); err != nil || string(text) != config.StarterWithKey(key) {
			t.Errorf("%s: got %q, %v, want the hash of the saved key", file, text, err)
		}
	}

	if err := os.WriteFile(config.StarterAPIKey, []byte(config.DevAppKey), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := run("config", "starter", "--out", "third.yml"); r.Code != command.ExitFailed || !strings.Contains(r.Stderr, "does not contain an API key") {
		t.Errorf("got %+v, want a weak key to be rejected", r)
	}
	if err := os.WriteFile(config.StarterAPIKey, []byte("${AN_API_KEY_THAT_NOBODY_HAS_EXPANDED_AT_ANY_TIME}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := run("config", "starter", "--out", "third.yml"); !strings.Contains(r.Stderr, "is a placeholder") {
		t.Errorf("got %+v, want a placeholder to be rejected", r)
	}
}
