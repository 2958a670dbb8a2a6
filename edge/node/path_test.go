package node

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

// TestPaths verifies that a client can connect to a URL path below its tenant if the paths
// setting allows it. The client can use only the channels of the matching entry, and the
// backend receives the path.
func TestPaths(t *testing.T) {
	paths := make(chan string, 10)
	application := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var q struct{ Path string }
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		paths <- r.URL.Path + " " + q.Path
	}))
	defer application.Close()
	n := startDev(t, func(cfg *config.Config) {
		cfg.Hooks.URL, cfg.Hooks.Connect = application.URL, true
		cfg.Channels = []config.ChannelRule{{Pattern: ">", Subscribe: config.ByApp}}
		cfg.Paths = []config.PathRule{{Path: "kiosk/*", Channels: []string{"news.>"}}}
	})
	dial := func(more string) (*client.Client, error) {
		c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo") + more, MaxRejections: 1})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c, c.Connect(t.Context())
	}
	c, err := dial("/kiosk/4%202")
	if err != nil {
		t.Fatal(err)
	}
	ignore := func(context.Context, client.Publication) {}
	if _, err := c.Subscribe(t.Context(), "news.today", ignore); err != nil {
		t.Error(err)
	}
	for _, hook := range []string{"/connect", "/subscribe"} {
		if got, want := <-paths, hook+" /ws/demo/kiosk/4%202"; got != want {
			t.Errorf("the application got %q, want %q", got, want)
		}
	}
	nc := natstest.Connect(t, n.Addrs().NATS)
	if _, err := nc.Subscribe("hw.rpc.demo.kiosk.where", func(m *nats.Msg) { _ = m.Respond([]byte(m.Header.Get("Hw-Path"))) }); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	if got, err := c.RPC(t.Context(), "kiosk.where", nil); string(got) != "/ws/demo/kiosk/4%202" {
		t.Errorf("a service got path %q, %v, want that of the client", got, err)
	}
	var refused *client.Error
	if _, err := c.Subscribe(t.Context(), "chat", ignore); !errors.As(err, &refused) || refused.Code != 404 {
		t.Errorf("a channel that the path does not have: got %v, want code 404", err)
	}
	if _, err := dial("/kiosk"); err == nil || !strings.Contains(err.Error(), "paths") {
		t.Errorf("a path without an entry: got %v, want a refusal that names paths", err)
	}
}
