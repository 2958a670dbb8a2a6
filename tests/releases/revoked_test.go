//go:build slow

package releases

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestRevokedKeyOfRelease starts the current version with stored settings in which release 0.5.0 has
// revoked an application key, but kept it as centrifugo.api_key. Only that key may lose its access.
func TestRevokedKeyOfRelease(t *testing.T) {
	t.Parallel()
	_, binary := harness.Releases[4].Build(t)
	settings := func(names ...string) string {
		var keys []string
		for _, name := range names {
			keys = append(keys, fmt.Sprintf(`"%s:app:publish:%x"`, name, sha256.Sum256([]byte(name))))
		}
		return fmt.Sprintf("channels: [{pattern: news, subscribe: allow}]\nauth: {hmac_secret: %s}\napplications: {keys: [%s]}\n"+
			"centrifugo: {tenant: app, api_key: leaked}\n", harness.Secret, strings.Join(keys, ", "))
	}
	setup := harness.Setup{Config: settings("leaked", "kept"), DataDir: t.TempDir(), Binary: binary}
	old := harness.Start(t, setup)
	setup.Config, setup.Binary = settings("kept"), ""
	file := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(file, []byte(setup.Config), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := harness.RunBinary(t, binary, nil,
		"config", "apply", file, "--revoke", "--admin=http://"+old.Admin)
	if code != 0 {
		t.Fatalf("hawser config apply: exit code %d:\n%s%s", code, stdout, stderr)
	}
	if status := publishWithKey(t, old, "leaked"); status != http.StatusOK {
		t.Fatalf("release 0.5.0 responds to the key with status %d, so the test shows nothing", status)
	}
	old.Stop()

	current := harness.Start(t, setup)
	testkit.Eventually(t, "the other key works", func() bool { return publishWithKey(t, current, "kept") == http.StatusOK })
	if status := publishWithKey(t, current, "leaked"); status != http.StatusUnauthorized {
		t.Errorf("the revoked key: got status %d, want 401", status)
	}
}

// publishWithKey calls Centrifugo's API, and returns the status of the response.
func publishWithKey(t *testing.T, node *harness.Process, key string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+node.Edge+"/api/publish",
		strings.NewReader(`{"channel":"news","data":{}}`))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-API-Key", key)
	response, err := harness.Web.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}
