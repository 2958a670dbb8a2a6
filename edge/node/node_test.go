package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"hawser/cluster/membership"
	"hawser/cluster/placement"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

func TestSmoke(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.Node.DataDir = t.TempDir()
	n, err := New(cfg, slog.New(slog.NewTextHandler(io.Discard, nil)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	select {
	case <-n.Started():
	case err := <-done:
		t.Fatal(err)
	}
	c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo")})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	got := make(chan string, 1)
	if _, err := c.Subscribe(ctx, "news", func(_ context.Context, p client.Publication) { got <- string(p.Data) }); err != nil {
		t.Fatal(err)
	}
	if err := c.Publish(ctx, "news", []byte(`"hi"`)); err != nil {
		t.Fatal(err)
	}
	select {
	case s := <-got:
		t.Log(s)
	case <-time.After(30 * time.Second):
		t.Fatal("nothing")
	}
	resp, err := http.Get("http://" + n.Addrs().Admin + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	b, _ := io.ReadAll(resp.Body)
	t.Log(resp.Status, string(b))
	cancel()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	c.Close(context.Background())
}

// TestDamagedLog verifies that Run returns a CorruptError with the file's path if the Raft
// log is truncated.
func TestDamagedLog(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.Node.DataDir = t.TempDir()
	file := filepath.Join(cfg.Node.DataDir, membership.RaftDir, "raft.db")
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("the end is missing"), 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var damage *placement.CorruptError
	if err := n.Run(t.Context()); !errors.As(err, &damage) || damage.Path != file {
		t.Errorf("got %v, want that %s is damaged", err, file)
	}
}
