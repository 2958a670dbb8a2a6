package node

import (
	"context"
	"log/slog"
	"testing"

	"hawser/edge/node/config"
)

// start runs a node. The returned function stops the node and waits for it to exit.
func start(t *testing.T, cfg config.Config) (*Node, func()) {
	t.Helper()
	n, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	select {
	case <-n.Started():
	case err := <-done:
		t.Fatal(err)
	}
	return n, func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("%s ended with %v", cfg.Node.ID, err)
		}
	}
}
