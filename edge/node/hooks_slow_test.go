//go:build slow

package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestLoginByCookie verifies that the backend can identify a client by its cookie when
// there is no token, and can control where that client may subscribe and publish.
func TestLoginByCookie(t *testing.T) {
	var bobs atomic.Int32
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct {
			User, Channel string
			Headers       []struct{ Name, Value string }
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		switch {
		case r.URL.Path == "/hawser/connect" && len(q.Headers) == 1 && q.Headers[0].Value == "lang=de; sid=1":
			_, _ = io.WriteString(w, `{"user": "ann"}`)
		case r.URL.Path == "/hawser/connect" && len(q.Headers) == 1 && q.Headers[0].Value == "sid=2":
			// The second request renews the login, and the third changes the grants.
			_, _ = fmt.Fprintf(w, `{"user": "bob", "expires_ms": 1, "subscribe": ["room.%d"]}`, min(bobs.Add(1)/3, 1))
		case r.URL.Path == "/hawser/connect", q.Channel == "secret":
			w.WriteHeader(http.StatusForbidden)
		case q.User != "ann":
			t.Errorf("%s: got user %q", r.URL.Path, q.User)
		}
	}))
	defer application.Close()
	n := startDev(t, func(cfg *config.Config) {
		cfg.Auth = config.Default().Auth // no token keys are configured
		cfg.Hooks.URL, cfg.Hooks.Connect, cfg.Hooks.Headers = application.URL+"/hawser", true, []string{"cookie"}
		cfg.Channels = []config.ChannelRule{{
			Pattern:   ">",
			Subscribe: config.ByApp,
			Publish:   config.ByApp,
			PublishTo: config.ToChannel,
		}}
	})
	dial := func(cookies ...string) (*client.Client, error) {
		c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo"), Header: http.Header{"Cookie": cookies}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c, c.Connect(t.Context())
	}
	c, err := dial("lang=de", "sid=1")
	if err != nil {
		t.Fatal(err)
	}
	got := make(chan string, 1)
	if _, err := c.Subscribe(t.Context(), "chat", func(_ context.Context, p client.Publication) {
		got <- string(p.Data)
	}); err != nil {
		t.Fatal(err)
	}
	if err := c.Publish(t.Context(), "chat", []byte("hello")); err != nil {
		t.Fatal(err)
	}
	if text := <-got; text != "hello" {
		t.Errorf("got %q", text)
	}
	var refused *client.Error
	if _, err := c.Subscribe(t.Context(), "secret",
		func(context.Context, client.Publication) {}); !errors.As(err, &refused) || refused.Code != 403 {
		t.Errorf("subscribe to a secret: got %v, want code 403", err)
	}
	if _, err := dial(); err == nil || !strings.Contains(err.Error(), "the application refused the request") {
		t.Errorf("without a cookie: got %v, want a refusal", err)
	}
	brief, err := dial("sid=2")
	if err != nil {
		t.Fatal(err)
	}
	session := brief.Session().ID
	testkit.Eventually(t, "a client whose grants have changed resumes its session", func() bool {
		return brief.Session().Resumed
	})
	if now := brief.Session(); now.ID != session || now.User != "bob" {
		t.Errorf("after the login had run out: got %+v, want session %s of bob", now, session)
	}
}
