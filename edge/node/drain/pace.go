package drain

import (
	"context"
	"time"

	"hawser/actors"
	"hawser/edge/node/config"
	"hawser/proto/cause"
)

// PollInterval is how often a draining node checks for remaining connections.
const PollInterval = 10 * time.Millisecond

// MinRate is the default minimum number of connections to close per second. It lets a
// node with few clients stop quickly, regardless of node.drain_timeout.
const MinRate = 200

// Rate returns the number of connections to close per second. If necessary, it raises
// the configured rate so that the drain finishes within 80% of the drain timeout. The
// remaining time is reserved for the final close handshakes.
func Rate(conns int, cfg config.Node) float64 {
	needed := float64(conns) / max(cfg.DrainTimeout.Seconds()*0.8, 0.001)
	rate := float64(cfg.DrainRate)
	if rate == 0 {
		rate = MinRate
	}
	return max(rate, needed)
}

// kickPaced closes the given connections at the given rate, in connections per second. It
// returns early if ctx is done.
func kickPaced(ctx context.Context, conns []*actors.Conn, rate float64) {
	ForEachPaced(ctx, conns, rate, func(c *actors.Conn) { c.Kick(cause.Shutdown, actors.DefaultRetryAfter) })
}

// ForEachPaced calls the "do" callback for each connection, at the given rate in calls per
// second. It returns early if ctx is done.
func ForEachPaced(ctx context.Context, conns []*actors.Conn, rate float64, do func(*actors.Conn)) {
	const step = 10 * time.Millisecond
	ticker := time.NewTicker(step)
	defer ticker.Stop()
	for due := 0.0; len(conns) > 0; {
		for due += rate * step.Seconds(); due >= 1 && len(conns) > 0; due-- {
			do(conns[0])
			conns = conns[1:]
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
