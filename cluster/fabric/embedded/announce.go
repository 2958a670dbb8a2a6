package embedded

import (
	"context"
	"time"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// announceBackoff is the pause between the announcements of a power loss. It starts again with each new route.
var announceBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 5 * time.Second}

// announceLoop tells the nodes that kept running of this server's power loss, until the streams have accounted
// for it. The announcement must follow a new route closely, because the route may allow an election.
func (e *Server) announceLoop(ctx context.Context) {
	w := &e.witness
	var routes int
	var pause time.Duration
	var nextAt time.Time
	for loss := w.marker.pendingLoss(); loss != ""; loss = w.marker.pendingLoss() {
		if now := e.server.NumRoutes(); now != routes {
			routes, pause, nextAt = now, 0, time.Time{}
		}
		if !time.Now().Before(nextAt) {
			_ = w.connection.Publish(streams.LossSubject(e.cfg.Prefix), []byte(loss)) // repeated in any case
			pause = announceBackoff.Next(pause)
			nextAt = time.Now().Add(pause)
		}
		if !ticks.Sleep(ctx, announceBackoff.First) {
			return
		}
	}
}
