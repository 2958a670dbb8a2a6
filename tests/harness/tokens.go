package harness

import (
	"context"
	"strings"
	"testing"

	"hawser/edge/client"
)

// Secret is the key that signs test tokens.
const Secret = "a-secret-of-32-bytes-for-stories"

// MintToken creates a token with `hawser token gen`. The tenant is "demo" unless options
// override it.
func MintToken(t *testing.T, options ...string) string {
	t.Helper()
	return MintTokenWith(t, Secret, options...)
}

// MintTokenWith is like MintToken, but signs with the given key.
func MintTokenWith(t *testing.T, key string, options ...string) string {
	t.Helper()
	args := append([]string{"token", "gen", "--tenant=demo"}, options...)
	stdout, stderr, code := Run(t, []string{"HAWSER_AUTH_HMAC_SECRET=" + key}, args...)
	if code != 0 {
		t.Fatalf("hawser %v: exit code %d: %s", args, code, stderr)
	}
	return strings.TrimSpace(stdout)
}

// TokenFunc returns an SDK token callback that always returns token.
func TokenFunc(token string) func(context.Context, client.TokenReason) (string, error) {
	return func(context.Context, client.TokenReason) (string, error) { return token, nil }
}
