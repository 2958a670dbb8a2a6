package api

import (
	"context"
	"net/http"
	"time"

	"hawser/proto/support/ticks"
)

const (
	// quietTime is how long the connections must have been unused before Pause closes them. A backend that
	// sends a request just as its connection is closed cannot tell whether the request was executed.
	quietTime = 200 * time.Millisecond
	quietPoll = 5 * time.Millisecond
)

// Pause makes the backends give up their connections without failing a call. Each response tells its backend
// to use a new connection, and the unused connections are closed. The caller must have stopped accepting, so
// that the next calls wait in the accept queue. Pause returns when the calls have completed or ctx is done.
func (s *Server) Pause(ctx context.Context) (resume func()) {
	s.pausing.Store(true)
	quietSince, open := time.Now(), 0
	_ = ticks.Await(ctx, quietPoll, func() bool {
		unused, all := s.conns.unused()
		if len(unused) < all || all != open { // a call between two polls shows as a closed connection
			quietSince, open = time.Now(), all
		}
		return time.Since(quietSince) >= quietTime
	}) // Close gives slow calls a little more time
	unused, _ := s.conns.unused()
	for _, c := range unused {
		c.close()
	}
	return func() { s.pausing.Store(false) }
}

// OutsideCalls returns the number of calls in progress that have arrived on another HTTP server.
func (s *Server) OutsideCalls() int { return int(s.outsideRequests.Load()) }

// unused returns the connections on which no call is arriving or running, and the number of all connections.
// A health stream never ends, so it does not count as use.
func (cs *connections) unused() (unused []*connection, all int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.open {
		if c.calls == 0 && (c.state == http.StateIdle || c.streams > 0) {
			unused = append(unused, c)
		}
	}
	return unused, len(cs.open)
}
