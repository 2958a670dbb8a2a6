//go:build slow

package handover

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"hawser/cluster/admin/access"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestEnvFile starts a node with the variables of node.env in its environment, as systemd does. The
// values from the start must never return, because they may include a revoked admin token.
func TestEnvFile(t *testing.T) {
	t.Parallel()
	const upgraded, rolledBack = "upgraded in place", "upgrade rolled back; " +
		"the old binary serves with its previous configuration"
	var tokens, entries [4]string
	for i := range tokens {
		token, sum, err := access.NewToken(rand.Reader)
		must(t, err)
		tokens[i], entries[i] = token, "HAWSER_ADMIN_TOKENS=ops:admin:"+sum
	}
	dir := t.TempDir()
	write := func(name, text string) { must(t, os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o600)) }
	const fromFile, fromUnit = "HAWSER_EDGE_PING_INTERVAL=77s", "HAWSER_NODE_LOG_FORMAT=json"
	write("hawser.yml", baseConfig)
	write("node.env", entries[0]+"\n"+fromFile)
	n := startNode(t, false, harness.Setup{Args: []string{"--config=" + filepath.Join(dir, "hawser.yml")},
		Environ: []string{entries[0], fromFile, fromUnit}, Errors: []string{rolledBack}})

	// step replaces node.env, sends a signal, and checks that only one token is valid afterward.
	step := func(name, envFile string, signal syscall.Signal, message string, valid int) {
		t.Helper()
		write("node.env", envFile)
		before := n.Log.Count(message)
		n.Signal(signal)
		testkit.Eventually(t, name, func() bool { return n.Log.Count(message) > before && n.Ready() })
		for i, token := range tokens {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Admin+"/v1/nodes", nil)
			must(t, err)
			request.Header.Set("Authorization", "Bearer "+token)
			response, err := harness.Web.Do(request)
			must(t, err)
			want := http.StatusUnauthorized
			if i == valid {
				want = http.StatusOK
			}
			response.Body.Close()
			if response.StatusCode != want {
				t.Fatalf("after %s, token %d gets status %d, want %d", name, i, response.StatusCode, want)
			}
		}
	}
	step("a reload", entries[1], syscall.SIGHUP, "configuration reloaded", 1)
	step("an upgrade", entries[1]+"\n"+fromUnit, syscall.SIGUSR2, upgraded, 1)
	if got := n.open(t, "").MustCall(t, `"connect":{}`).Connected.PingMs; got != 25_000 {
		t.Errorf("the ping interval is %d ms after its variable was removed, want the default", got)
	}
	// The unit's own variable still overrides the file, although they have had the same value.
	step("an upgrade without a reload", entries[2]+"\nHAWSER_NODE_LOG_FORMAT=text", syscall.SIGUSR2, upgraded, 2)
	step("a reload after an upgrade", entries[3], syscall.SIGHUP, "configuration reloaded", 3)
	step("a rollback", fmt.Sprintf("%s\nHAWSER_ADMIN_AUDIT_FILE=%s", entries[3], dir), syscall.SIGUSR2, rolledBack, 3)
	step("a reload after a rollback", entries[1], syscall.SIGHUP, "configuration reloaded", 1)
	step("an upgrade after a rollback", entries[2], syscall.SIGUSR2, upgraded, 2)
}
