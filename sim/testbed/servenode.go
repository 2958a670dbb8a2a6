package testbed

import (
	"context"
	"io"
	"log/slog"
	"os/signal"
	"syscall"

	"hawser/edge/node"
	"hawser/edge/node/config"
)

// ServeNode runs a node until it receives SIGTERM. Unlike "hawser serve", it lets the embedded
// NATS server accept routes on routeListen, so that a proxy can own the advertised address.
func ServeNode(ctx context.Context, file, routeListen string, log io.Writer) error {
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: file})
	if err != nil {
		return err
	}
	n, err := node.NewOn(node.Host{RouteListen: routeListen}, cfg, slog.New(slog.NewJSONHandler(log, nil)))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	return n.Run(ctx)
}
