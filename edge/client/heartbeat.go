package client

import "time"

const (
	// The client uses a shorter ping interval and pong timeout than the server does.
	// soonPing and soonPong are the lower limits for these shortened values.
	soonPing = 10 * time.Second
	soonPong = 5 * time.Second

	// Each late response doubles the pong timeout, up to maxPongDoublings times, so that a slow
	// link does not cause an attempt at every ping. The timeout is reset after calmPeriod without one.
	maxPongDoublings = 6
	calmPeriod       = time.Minute

	never = 1000 * time.Hour
)

// startHeartbeat starts monitoring the connection for an unresponsive server. The server's
// heartbeat settings are chosen to save battery on phones, so they take about 30 seconds to
// detect a dead host. The client therefore uses shorter intervals.
func (s *socket) startHeartbeat(ping, pong time.Duration) {
	s.wire.setReadTimeout(ping + pong)
	if ping <= 0 || pong <= 0 {
		return
	}
	s.wire.patience.Store(int64(stallPongs * pong))
	s.pong.Store(int64(shortenInterval(pong, soonPong)))
	s.ping.Store(int64(shortenInterval(ping, soonPing)))
	s.wire.lateAfter.Store(s.ping.Load() + s.pong.Load())
	s.pingTimer.Reset(shortenInterval(ping, soonPing))
}

// shortenInterval returns 40% of d, but not less than the given minimum. The result never
// exceeds d.
func shortenInterval(d, least time.Duration) time.Duration { return min(d, max(least, d*2/5)) }

// pingIfIdle pings the server if nothing has been received for the ping interval. It also pings
// during a long message, because the server's own ping waits behind that message, and the server
// closes a connection on which it receives nothing. It runs on writeLoop.
func (s *socket) pingIfIdle() {
	ping := time.Duration(s.ping.Load())
	if rest := ping - s.wire.silentFor(); rest > 0 {
		if parts := s.wire.parts.Load(); parts != s.pingedParts {
			s.pingedParts = parts
			_ = s.ws.WritePing(nil) // readLoop detects a broken connection
		}
		s.pingTimer.Reset(rest)
		return
	}
	if !s.wire.isOverdue.Load() { // otherwise, the previous ping is still unanswered
		if read := s.wire.readStart.Load(); read >= s.unpingedRead { // a further ping does not postpone the timeout
			s.unpingedRead = read + 1
			s.wire.limitRead(time.Duration(s.pong.Load()) << s.wire.doublings.Load())
		}
		_ = s.ws.WritePing(nil) // readLoop detects a broken connection
	}
	s.pingTimer.Reset(ping)
}
