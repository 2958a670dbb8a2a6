//go:build slow

package operate

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"hawser/tests/harness"
)

func writeTemporary(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// newBackupKey returns the flags that encrypt and decrypt with a new key.
func newBackupKey(t *testing.T) (encrypt, decrypt string) {
	t.Helper()
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return "--recipients-file=" + writeTemporary(t, identity.Recipient().String()),
		"--identity-file=" + writeTemporary(t, identity.String())
}

func wantPhrases(t *testing.T, text string, phrases ...string) {
	t.Helper()
	for _, phrase := range phrases {
		if !strings.Contains(text, phrase) {
			t.Errorf("%q is missing from:\n%s", phrase, text)
		}
	}
}

// wantNoSecrets searches output or a file. Backups and snapshots compress neither the text of the
// settings nor the cluster state.
func wantNoSecrets(t *testing.T, what, text string, secrets ...string) {
	t.Helper()
	for _, secret := range secrets {
		if strings.Contains(text, secret) {
			t.Errorf("%s contains the secret %s", what, secret)
		}
	}
}

// restoreWithSettings restores the encrypted backup into a node that has none of its rules, secrets and webhooks.
func (s *backupStory) restoreWithSettings(t *testing.T) {
	n := harness.Start(t, harness.Setup{Config: "auth: {allow_anonymous: true}", Args: []string{"--node.id=bare"}})
	_, wrong := newBackupKey(t)
	wantRefusal(t, n, "is encrypted", "restore", s.encrypted)
	wantRefusal(t, n, "another key", "restore", s.encrypted, wrong, "--settings=restore")
	wantRefusal(t, n, "--settings keep", "restore", s.encrypted, s.decrypt, "--yes")
	wantRefusal(t, n, "webhooks[app].secrets", "restore", s.file, "--settings=restore")
	whole := harness.MustRead(t, s.encrypted)
	truncated := exec.Command(harness.HawserBinary(t), "restore", "-", s.decrypt, "--settings=restore",
		"--admin", "http://"+n.Admin)
	truncated.Stdin = strings.NewReader(whole[:len(whole)-1])
	if out, err := truncated.CombinedOutput(); err == nil || !bytes.Contains(out, []byte("nothing was changed")) {
		t.Errorf("a truncated backup in a pipe: got %v and %s", err, out)
	}
	wantPhrases(t, runAdmin(t, n, "restore", s.file, "--dry-run"), "the cluster keeps its settings", "quick.>")
	dry := runAdmin(t, n, "restore", s.encrypted, s.decrypt, "--dry-run")
	wantPhrases(t, dry, "would be restored", "auth.resume_secret", "quick.>")
	wantNoSecrets(t, "a dry run", dry, s.secrets...)
	wantPhrases(t, runAdmin(t, n, "config", "show"), "Version 0.")

	out := dry + runAdmin(t, n, "restore", s.encrypted, s.decrypt, "--settings=restore")
	if strings.Contains(out, "no channel rule uses") {
		t.Errorf("the streams were checked against the old rules:\n%s", out)
	}
	s.checkHistory(t, n)
	s.checkJournal(t, n, 0)
	s.checkRest(t, n)
	wantPhrases(t, runAdmin(t, n, "config", "show", "--secrets"), s.secrets...)

	snapshot := filepath.Join(t.TempDir(), "snapshot")
	runAdmin(t, n, "raft", "snapshot", "save", snapshot)
	wantNoSecrets(t, "a snapshot", harness.MustRead(t, snapshot), s.secrets...)
	wantNoSecrets(t, "an unencrypted backup of stored settings", runAdmin(t, n, "backup", "-"), s.secrets...)

	// None of these restores brings back a secret that has been replaced.
	replacement := strings.Repeat("new-", 10)
	runAdmin(t, n, "config", "apply",
		writeTemporary(t, strings.NewReplacer(harness.Secret, replacement, "lease: 2s", "lease: 3s").Replace(s.config)))
	runAdmin(t, n, "raft", "restore", snapshot, "--yes")
	runAdmin(t, n, "restore", s.encrypted, s.decrypt, "--settings=keep", "--yes")
	wantPhrases(t, runAdmin(t, n, "config", "show", "--secrets"), replacement, "lease: 3s")
	runAdmin(t, n, "restore", s.file, "--settings=restore", "--yes")
	wantPhrases(t, runAdmin(t, n, "config", "show", "--secrets"), replacement, s.secrets[1], "lease: 2s")
}
