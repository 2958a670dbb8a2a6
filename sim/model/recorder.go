package model

import (
	"context"
	"log/slog"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/sim/event"
)

// recorder counts the connections that a node opens and closes.
type recorder struct {
	member         *member
	opened, closed int64
}

var _ ports.Recorder = (*recorder)(nil)

// Opened implements ports.Recorder.
func (r *recorder) Opened() { r.opened++ }

// Closed implements ports.Recorder.
func (r *recorder) Closed(cause.Code, cause.End, time.Duration, string) {
	if !r.member.w.mutant.uncounted || r.opened%8 != 0 {
		r.closed++
	}
}

// Entered implements ports.Recorder.
func (r *recorder) Entered(_, _ session.State, _ time.Duration) {}

// Command implements ports.Recorder.
func (r *recorder) Command(string) {}

// CommandError implements ports.Recorder.
func (r *recorder) CommandError(uint32) {}

// Delivered implements ports.Recorder.
func (r *recorder) Delivered(int, int) {}

// Dropped implements ports.Recorder.
func (r *recorder) Dropped(ports.DropReason, int) {}

// Recovered implements ports.Recorder.
func (r *recorder) Recovered(ports.Recovery) {}

// HotEvicted implements ports.Recorder.
func (r *recorder) HotEvicted(int) {}

// reportEvery is how often the simulated monitoring collects a node's metrics.
const reportEvery = 5 * time.Second

// startMetrics starts emitting the node's metrics as periodic events.
func (n *member) startMetrics() { n.runEvery(reportEvery, n.emitMetrics) }

func (n *member) emitMetrics() {
	stats, cfg := n.system.Stats(), &n.w.actorsConfig
	n.w.emit(event.Event{Kind: event.Accounts, Node: n.id, N: n.counts.opened, Seq: uint64(n.counts.closed), Size: int64(stats.Conns)})
	for _, q := range []struct {
		name     string
		n, limit int
	}{
		{"outboxes", stats.StuckBytes, cfg.OutboxTotalBytes},
		{"hot buffers", stats.HotBytes, cfg.HotTotalBytes},
	} {
		n.w.emit(event.Event{Kind: event.Queue, Node: n.id, Text: q.name, N: int64(q.n), Size: int64(q.limit)})
	}
}

// newLogger returns a node's logger. Log records at error level indicate that an actor has
// failed, so they are converted to simulator events. All other records are discarded.
func newLogger(n *member) *slog.Logger { return slog.New(panics{n}) }

// panics is a slog.Handler that converts error records into NodePanicked events.
type panics struct{ *member }

// Enabled implements slog.Handler.
func (panics) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelError }

// Handle implements slog.Handler.
func (p panics) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		text += " " + a.String()
		return true
	})
	p.w.emit(event.Event{Kind: event.NodePanicked, Node: p.id, Text: text})
	return nil
}

// WithAttrs implements slog.Handler.
func (p panics) WithAttrs([]slog.Attr) slog.Handler { return p }

// WithGroup implements slog.Handler.
func (p panics) WithGroup(string) slog.Handler { return p }
