//go:build slow

package handover

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startPrevious runs the previous release. The returned setup starts the node's program again.
func startPrevious(t *testing.T, config string) (*node, harness.Setup) {
	t.Helper()
	return startNodeOf(t, harness.Previous, config)
}

func startNodeOf(t *testing.T, release *harness.Release, config string) (*node, harness.Setup) {
	t.Helper()
	_, old := release.Build(t)
	n := &node{t: t, program: filepath.Join(t.TempDir(), "hawser"), dataDir: t.TempDir()}
	n.install(old)
	s := harness.Setup{
		Config:  config,
		Binary:  n.program,
		DataDir: n.dataDir,
		Args:    append(slowPings(), "--nats.listen="+freeAddress(t)),
	}
	n.Process = harness.Start(t, s)
	return n, s
}

// TestGeneratedResumeSecret resumes a session of the previous release after upgrades, rollbacks and restarts.
func TestGeneratedResumeSecret(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	current := harness.HawserBinary(t)
	n, setup := startPrevious(t, baseConfig)
	c, first := harness.ConnectRaw(t, n.Process, "")
	token := first.Connected.ResumeToken
	for _, binary := range []string{current, old, current} {
		n.install(binary)
		n.upgrade(1, 0)
	}
	for range 2 {
		c.Alive()
		n.Kill()
		n.Process = harness.Start(t, setup)
		var again harness.Reply
		c, again = harness.ConnectRaw(t, n.Process, fmt.Sprintf(`"resume_token":%q`, token))
		if again.Connected.Session != first.Connected.Session {
			t.Fatalf("after a restart: got %s, want session %s", again.Text, first.Connected.Session)
		}
		token = again.Connected.ResumeToken
	}
}

const (
	misreadConfig = baseConfig + `
pusher: {apps: [{id: shop, key: shop-key, secret: "${REVERB_APP_SECRET}"}]}
hooks:
  token: !k5f1
`
	misreadTenant = "--set=auth.hmac_secret=$A_SECRET_THAT_NOBODY_HAS_EXPANDED_YET"
)

// command runs a command against the node, and returns all of its output.
func (n *node) command(args ...string) (output string, code int) {
	n.t.Helper()
	stdout, stderr, code := harness.Run(n.t, nil, append(args, "--admin=http://"+n.Admin)...)
	return stdout + stderr, code
}

// wantCommand checks a command's success, and that its output contains a text.
func (n *node) wantCommand(succeeds bool, text string, args ...string) {
	n.t.Helper()
	if output, code := n.command(args...); (code == 0) != succeeds || !strings.Contains(output, text) {
		n.t.Fatalf("hawser %s: exit code %d, want %q in:\n%s", strings.Join(args, " "), code, text, output)
	}
}

func (n *node) awaitFindings(keys ...string) {
	n.t.Helper()
	for _, key := range keys {
		testkit.Eventually(n.t, "hawser doctor names "+key, func() bool {
			output, code := n.command("doctor")
			return code == 1 && strings.Contains(output, key)
		})
	}
}

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "hawser.yml")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// TestPlaceholdersPreventUpgrade corrects the mistakes that release 0.6.0 accepted, one source at a time.
func TestPlaceholdersPreventUpgrade(t *testing.T) {
	t.Parallel()
	_, previous := harness.Previous.Build(t)
	n, setup := startNodeOf(t, harness.Outdated, misreadConfig)
	stored, _, _ := strings.Cut(misreadConfig, "hooks:")
	n.wantCommand(true, "", "config", "apply", writeConfig(t, stored))
	n.wantCommand(true, "", "tenant", "add", "acme")
	n.wantCommand(true, "", "tenant", "set", "acme", misreadTenant)
	n.Stop()
	n.install(previous)
	n.Process = harness.Start(t, setup)
	c, _ := harness.ConnectRaw(t, n.Process, "")
	n.awaitFindings("pusher.apps[0].secret", "hooks.token", "auth.hmac_secret of tenant acme")

	n.install(harness.HawserBinary(t))
	// Until the node's heartbeat has reported the findings, the refusal comes from the node's own check.
	testkit.Eventually(t, "the command names a finding", func() bool {
		output, code := n.command("cluster", "restart", "--upgrade")
		if code == 0 {
			t.Fatalf("the node was upgraded:\n%s", output)
		}
		return strings.Contains(output, "correct it first")
	})
	n.wantRefusal("hooks.token starts with !")
	n.Configure(baseConfig)
	n.wantRefusal("pusher.apps[0].secret is a placeholder", "hawser config apply")
	n.wantCommand(true, "", "config", "apply", writeConfig(t, baseConfig))
	n.wantRefusal("tenant acme: auth.hmac_secret is a placeholder", "hawser tenant set")
	n.wantCommand(true, "", "tenant", "set", "acme", "--set=auth.hmac_secret="+harness.Secret)
	c.Alive()
	n.upgrade(1, 0)
	c.Alive()
}

// TestStoredPlaceholdersHaveNoEffect starts a node on such data without the checks of an upgrade.
func TestStoredPlaceholdersHaveNoEffect(t *testing.T) {
	t.Parallel()
	n, setup := startNodeOf(t, harness.Outdated, baseConfig)
	stored, _, _ := strings.Cut(misreadConfig, "hooks:")
	n.wantCommand(true, "", "config", "apply", writeConfig(t, stored))
	n.wantCommand(true, "", "tenant", "add", "acme")
	n.wantCommand(true, "", "tenant", "set", "acme", misreadTenant)
	n.Stop()
	n.install(harness.HawserBinary(t))
	n.Process = harness.Launch(t, setup)
	n.AwaitServing()
	n.awaitFindings("pusher.apps[0].secret is a placeholder", "tenant acme is not served")
	if n.Ready() {
		t.Error("a node with a placeholder in its stored settings is ready")
	}
	n.wantCommand(false, "is a placeholder", "config", "apply", writeConfig(t, stored+"edge: {max_channels: 7}"))
	n.wantCommand(true, "", "config", "apply", writeConfig(t, baseConfig))
	testkit.Eventually(t, "the node is ready", n.Ready)
	n.wantCommand(false, "is a placeholder", "config", "rollback")
	n.wantCommand(false, "is a placeholder", "tenant", "set", "acme", "--set=limits.connections=5")
	n.wantCommand(true, "", "tenant", "set", "acme", "--set=auth.hmac_secret="+harness.Secret)
	testkit.Eventually(t, "the findings end", func() bool {
		output, _ := n.command("doctor")
		return !strings.Contains(output, "placeholder")
	})
}
