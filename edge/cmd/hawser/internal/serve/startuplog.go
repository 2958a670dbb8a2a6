package serve

import (
	"context"
	"log/slog"
	"sync/atomic"

	"hawser/edge/node"
	"hawser/edge/node/config"
)

// startupFilter is a log handler that drops info messages until the startup banner has been
// printed. The only exception is the message that explains a slow start.
type startupFilter struct {
	slog.Handler
	bannerPrinted *atomic.Bool // set once the banner has been printed
}

// withStartupFilter wraps log in a startupFilter. It returns log unchanged if the log
// format is JSON or the log level is debug.
func withStartupFilter(log *slog.Logger, cfg config.Config, over *atomic.Bool) *slog.Logger {
	if cfg.Node.LogFormat != "text" || cfg.Node.Level() < slog.LevelInfo {
		return log
	}
	return slog.New(startupFilter{log.Handler(), over})
}

// Handle implements slog.Handler.
func (h startupFilter) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelInfo && r.Message != node.StillStarting && !h.bannerPrinted.Load() {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h startupFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return startupFilter{h.Handler.WithAttrs(attrs), h.bannerPrinted}
}

// WithGroup implements slog.Handler.
func (h startupFilter) WithGroup(name string) slog.Handler {
	return startupFilter{h.Handler.WithGroup(name), h.bannerPrinted}
}
