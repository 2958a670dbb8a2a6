package admin_test

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
	"hawser/tests/testkit"
)

// noticedRestore reports the start of a restore, and then reads the whole backup.
type noticedRestore struct {
	admin.Backups
	started *atomic.Bool
}

func (b noticedRestore) Restore(_ context.Context, r io.Reader, _ admin.RestoreRequest) (*api.Restored, error) {
	b.started.Store(true)
	_, err := io.Copy(io.Discard, r)
	return nil, err
}

// TestLongRequestsEndWithTheirToken removes a token while each kind of long request is using it.
func TestLongRequestsEndWithTheirToken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, path string
		status       int
	}{
		"events":    {"GET", "/v1/events", 200},
		"watch":     {"GET", "/v1/channels/demo/news/watch", 200},
		"trace":     {"GET", "/v1/trace?tenant=acme&user=ann", 200},
		"long poll": {"GET", "/v1/ring?from=1000000&wait=5m", 401},
		"restore":   {"POST", "/v1/restore", 401},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var cfg admin.Config
			var restoring atomic.Bool
			g := rigOf(t, admintest.New("n1"))
			g.serve("n1", g.cluster.Member("n1").Deps(), func(own *admin.Config, deps *admin.Deps) {
				withTokens(own, deps)
				cfg, deps.Backups = *own, noticedRestore{deps.Backups, &restoring}
			})
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			r := g.request("n1", c.method, c.path, nil, bearer("admin")...).WithContext(ctx)
			if c.method == "POST" {
				body, stalled := io.Pipe()
				context.AfterFunc(ctx, func() { stalled.Close() })
				r.Body, r.ContentLength = body, -1
				r.Header.Set("Content-Type", "application/octet-stream")
			}
			status := make(chan int, 1)
			go func() {
				defer close(status)
				if response, err := http.DefaultClient.Do(r); err == nil {
					defer response.Body.Close()
					if _, err := io.Copy(io.Discard, response.Body); err == nil {
						status <- response.StatusCode
					}
				}
			}()
			testkit.Eventually(t, "the request is running", func() bool { return admin.IsStreaming(g.servers["n1"]) || restoring.Load() })
			cfg.Tokens = slices.DeleteFunc(slices.Clone(cfg.Tokens), func(token access.Token) bool { return token.Role == access.Admin })
			if err := g.servers["n1"].Reload(cfg); err != nil {
				t.Fatal(err)
			}
			if got := <-status; got != c.status {
				t.Errorf("got status %d, want the request to end with %d", got, c.status)
			}
		})
	}
}
