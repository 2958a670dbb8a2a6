package node

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/edge/node/directory"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestCacheClearedForAbsentSession verifies that a request naming a disconnected session
// clears the cached hook decisions for that session's user, but not for other users.
func TestCacheClearedForAbsentSession(t *testing.T) {
	var requests atomic.Int32
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests.Add(1)
		user := "bob"
		if bytes.Contains(body, []byte("sid=ann")) {
			user = "ann"
		}
		_, _ = io.WriteString(w, `{"user":"`+user+`","cache_ms":600000}`)
	}))
	defer application.Close()
	n := startDev(t, func(c *config.Config) {
		c.Hooks.URL, c.Hooks.Connect, c.Hooks.Headers = application.URL, true, []string{"Cookie"}
	})
	// visit connects and disconnects. It reports whether the backend was called.
	visit := func(user string) (session string, called bool) {
		before := requests.Load()
		c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo"), Header: http.Header{"Cookie": {"sid=" + user}}})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		session = c.Session().ID
		_ = c.Close(context.Background())
		testkit.Eventually(t, "the session is disconnected", func() bool { return !n.system().HasSession("demo", session) })
		return session, requests.Load() > before
	}
	visit("bob")
	for name, request := range map[string]func(session string){
		"disconnect": func(s string) {
			find[*directory.Directory](n).Cluster().InvalidateApprovals(t.Context(), "demo", "", s)
		},
		"unsubscribe": func(s string) {
			_, _ = find[*directory.Directory](n).Cluster().Change(t.Context(), &clusterv1.ChangeAsk{Tenant: "demo", Session: s, Unsubscribe: []string{"room"}})
		},
		"session kick": func(s string) { _, _ = n.registry().Kick(t.Context(), "demo", s) },
	} {
		visit("ann")
		session, called := visit("ann")
		if called {
			t.Fatalf("before %s: the decision was not cached", name)
		}
		request(session)
		if _, called := visit("ann"); !called {
			t.Errorf("after %s: the cached decision was used", name)
		}
		if _, called := visit("bob"); called {
			t.Errorf("after %s: the decision about another user was dropped", name)
		}
	}
}
