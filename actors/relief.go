package actors

import (
	"cmp"
	"slices"
	"sync/atomic"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/cause"
)

// relief keeps the node's outboxes under Config.OutboxTotalBytes.
type relief struct {
	running atomic.Bool
	futile  atomic.Bool // it found too little; not again before the next Tick
}

// bounds are the limits of one outbox and the meter of all.
func (s *System) bounds() outbox.Bounds {
	return outbox.Bounds{Bytes: s.config.OutboxBytes, Meter: &s.stuck}
}

// lost counts publications that an outbox gave up.
func (s *System) lost(l outbox.Losses) {
	if l.Conflated > 0 {
		s.recorder.Dropped(ports.DropConflated, l.Conflated)
	}
	if l.Oldest > 0 {
		s.recorder.Dropped(ports.DropOldest, l.Oldest)
	}
}

// relieve makes the slowest clients give way while more than
// OutboxTotalBytes wait behind full sockets. It frees an eighth more, so that
// it need not look at every connection for each publication. Any goroutine
// may call it; below the limit it costs one atomic load.
func (s *System) relieve() {
	limit := int64(s.config.OutboxTotalBytes)
	if s.stuck.Load() <= limit || s.relief.futile.Load() || !s.relief.running.CompareAndSwap(false, true) {
		return
	}
	defer s.relief.running.Store(false)
	over := int(s.stuck.Load() - (limit - limit/8))
	slowest := s.slowest()
	eased := 0
	for ; over > 0 && eased < len(slowest); eased++ {
		over -= slowest[eased].conn.shrinkBacklog()
	}
	s.relief.futile.Store(over > 0)
	if eased == 0 {
		return // they have read in the meantime
	}
	s.log.Warn("outboxes over the limit of the node", "node", s.config.Node, "limit_bytes", limit, "connections", eased)
}

// slowConn is a connection and how much waits behind its socket.
type slowConn struct {
	conn  *Conn
	bytes int
}

// slowest lists the connections with something behind a full socket, most first.
func (s *System) slowest() (all []slowConn) {
	for _, c := range s.Snapshot() {
		if bytes := c.out.Stuck(); bytes > 0 {
			all = append(all, slowConn{c, bytes})
		}
	}
	slices.SortStableFunc(all, func(a, b slowConn) int { return cmp.Compare(b.bytes, a.bytes) })
	return all
}

// shrinkBacklog takes from a slow client what may be lost. If that is less than half of
// what waits for it, the client is closed. It returns how many bytes that
// frees.
func (c *Conn) shrinkBacklog() (freed int) {
	lost, freed, left := c.out.DropLossy()
	c.lost(lost)
	if left > freed {
		c.Kick(cause.SlowConsumer, c.system.config.RetryAfter)
		freed += left
	}
	return freed
}
