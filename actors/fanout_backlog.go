package actors

import (
	"cmp"
	"slices"
	"sync/atomic"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/cause"
)

// backlogLimiter holds the state for enforcing Config.OutboxTotalBytes.
type backlogLimiter struct {
	running atomic.Bool
	backoff atomic.Bool // set if the last attempt to shrink backlogs freed too few bytes; prevents further attempts until the next Tick
}

// outboxBounds returns the per-connection outbox limit, along with the node-wide counter of
// bytes that are queued for full sockets.
func (s *System) outboxBounds() outbox.Bounds {
	return outbox.Bounds{Bytes: s.config.limits().OutboxBytes, Meter: &s.stuck}
}

// recordDrops adds an outbox's dropped publications to the metrics.
func (s *System) recordDrops(l outbox.Losses) {
	if l.Conflated > 0 {
		s.recorder.Dropped(ports.DropConflated, l.Conflated)
	}
	if l.Oldest > 0 {
		s.recorder.Dropped(ports.DropOldest, l.Oldest)
	}
}

// enforceBacklogLimit shrinks the backlogs of the slowest clients if more than
// OutboxTotalBytes are queued for full sockets. It reduces the total to seven eighths of
// the limit, which avoids scanning all connections for every publication. It may be called
// from any goroutine. While the node is under the limit, a call costs only one atomic load.
func (s *System) enforceBacklogLimit() {
	limit := int64(max(s.config.OutboxTotalBytes, s.config.limits().OutboxBytes)) // a reload can raise OutboxBytes
	if s.stuck.Load() <= limit || s.backlogLimiter.backoff.Load() || !s.backlogLimiter.running.CompareAndSwap(false, true) {
		return
	}
	defer s.backlogLimiter.running.Store(false)
	over := int(s.stuck.Load() - (limit - limit/8))
	slowest := s.slowestConns()
	shrunk := 0
	for ; over > 0 && shrunk < len(slowest); shrunk++ {
		over -= slowest[shrunk].conn.shrinkBacklog()
	}
	s.backlogLimiter.backoff.Store(over > 0)
	if shrunk == 0 {
		return // the slow clients have caught up in the meantime
	}
	s.log.Warn("the clients' send queues exceed the total outbox limit; dropping messages or disconnecting the slowest clients", "node", s.config.Node, "limit_bytes", limit, "connections", shrunk)
}

// slowConn pairs a connection with the number of bytes that are queued because its socket
// is full.
type slowConn struct {
	conn  *Conn
	bytes int
}

// slowestConns returns the connections that have data queued because their sockets are
// full. The connection with the largest backlog comes first.
func (s *System) slowestConns() (all []slowConn) {
	for _, c := range s.Snapshot() {
		if bytes := c.out.Stuck(); bytes > 0 {
			all = append(all, slowConn{c, bytes})
		}
	}
	slices.SortStableFunc(all, func(a, b slowConn) int { return cmp.Compare(b.bytes, a.bytes) })
	return all
}

// shrinkBacklog drops a slow client's queued publications if the channels' slow-client
// policies allow it. If dropping them frees less than half of the backlog, shrinkBacklog
// closes the connection. It returns the number of bytes freed.
func (c *Conn) shrinkBacklog() (freed int) {
	lost, freed, left := c.out.DropLossy()
	c.recordDrops(lost)
	if left > freed {
		c.Kick(cause.SlowConsumer, c.system.config.RetryAfter)
		freed += left
	}
	return freed
}
