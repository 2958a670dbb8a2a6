package node

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

// await waits until condition returns true.
func await(t *testing.T, condition func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !condition() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatal("it does not come")
		}
	}
}

// startNode runs a node until the test ends. It returns once the node's JetStream streams
// are available.
func startNode(t *testing.T, change func(*config.Config)) *Node {
	t.Helper()
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.Node.DataDir = t.TempDir()
	change(&cfg)
	n, err := New(cfg, slog.New(slog.NewTextHandler(io.Discard, nil)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	select {
	case <-n.Started():
	case err := <-done:
		t.Fatal(err)
	}
	await(t, func() bool { // wait for the JetStream streams that store history
		return !slices.ContainsFunc(n.fabric().Streams(), func(s history.StreamState) bool { return s.Err != nil })
	})
	return n
}

func connect(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return c
}
