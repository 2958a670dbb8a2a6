package conditions

import (
	"context"
	"log/slog"
)

// Slog returns a standard logger for components that do not use this package. Repeated
// warnings and errors are suppressed, as in Log.Event. All other records are passed through
// unchanged.
func (l *Log) Slog() *slog.Logger { return slog.New(handler{l}) }

type handler struct{ log *Log }

// Enabled implements slog.Handler.
func (h handler) Enabled(_ context.Context, level slog.Level) bool { return h.log.Enabled(level) }

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	// An error that is logged during shutdown is a real failure rather than a side effect
	// of stopping other components, so do not lower it to debug level.
	if r.Level < slog.LevelWarn || r.Level >= slog.LevelError && h.log.isClosed() {
		return h.log.out.Handler().Handle(ctx, r)
	}
	attrs := make([]any, 0, r.NumAttrs())
	r.Attrs(func(a slog.Attr) bool {
		attrs = append(attrs, a)
		return true
	})
	h.log.Event(r.Level, r.Message, r.Message, attrs...)
	return nil
}

func (l *Log) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{&Log{slog.New(h.log.out.Handler().WithAttrs(attrs)), h.log.shared}}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{&Log{h.log.out.WithGroup(name), h.log.shared}}
}
