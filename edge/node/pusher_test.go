//go:build slow

package node

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/dialects"
	"hawser/edge/protocols"
	"hawser/edge/protocols/pusher/pushernode"
)

// TestFailedReloadKeepsImpliedRules verifies that a reload that cannot replace the Pusher apps does
// not remove the rules that protect their private channels.
func TestFailedReloadKeepsImpliedRules(t *testing.T) {
	n := startDev(t, nil)
	empty := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	next := n.env.Config()
	next.Pusher.Apps = []pushernode.App{{ID: "blog", Key: "blog", SecretFile: empty}}
	if err := n.Reload(next); err == nil {
		t.Fatal("got no error for an empty secret_file")
	}
	handshake := httptest.NewRequest(http.MethodGet, "/app/dev?protocol=7", nil)
	if !slices.ContainsFunc(find[*dialects.Protocols](n).Endpoints(), func(e protocols.Endpoint) bool {
		m, ok := e.Match(handshake)
		return ok && m.Reject == nil
	}) {
		t.Fatal("the old app is gone")
	}
	c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err = c.Subscribe(t.Context(), "private-a", func(context.Context, client.Publication) {})
	if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Code != 403 {
		t.Errorf("got %v, want code 403", err)
	}
}
