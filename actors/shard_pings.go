package actors

import (
	"math"
	"time"

	"hawser/actors/ports"
)

// Ping frames contain a timestamp, so one frame is reused for at most pingsPerFrame pings.
// probeRate limits the number of extra pings per second that a node sends to measure
// round-trip times. The rate is well above the 25 samples per second that are required to
// compare the latency of two hawser releases.
const pingsPerFrame, probeRate = 64, 128

// A shard sends the pings of a sweep in groups, because publications would otherwise wait behind all of them.
// Each group costs a wake-up, so a group has at least minPingGroup pings, and groups are at least minPingGap apart.
const minPingGroup, minPingGap = 8, 25 * time.Millisecond

// pingTurn tells a shard to send its next group of pings.
type pingTurn struct{}

// A duePing is a WebSocket ping or the heartbeat of a dialect. The connection records neither until it is sent, so
// the next sweep finds it again if it is dropped.
type duePing struct {
	conn        *Conn
	isHeartbeat bool
}

// A pingQueue holds the pings of one sweep, which are at most two per connection.
type pingQueue struct {
	all       []duePing
	next      int // index of the first ping that has not been sent
	group     int // number of pings per turn
	gap       time.Duration
	isWaiting bool // a pingTurn is scheduled
}

func (q *pingQueue) add(p duePing) { q.all = append(q.all, p) }

func (q *pingQueue) len() int { return len(q.all) - q.next }

// pop removes the first ping. The queue must not be empty.
func (q *pingQueue) pop() duePing {
	p := q.all[q.next]
	q.all[q.next] = duePing{}
	if q.next++; q.len() == 0 {
		q.all, q.next = q.all[:0], 0
	}
	return p
}

// spreadPings installs Deps.After. It must be called before the first tick.
func (s *System) spreadPings(after func(time.Duration, func())) {
	s.after, s.timeouts.pingWindow = after, s.config.TickInterval()*9/10 // the rest is for late timers
}

// startPings divides the pings of a sweep into groups, and sends the first group.
func (s *shard) startPings() {
	q, window := &s.duePings, s.system.timeouts.pingWindow
	turns := max(1, min(q.len()/minPingGroup, int(window/minPingGap)))
	q.group, q.gap = (q.len()+turns-1)/turns, window/time.Duration(turns)
	s.sendGroup()
}

func (s *shard) continuePings() {
	s.duePings.isWaiting = false
	s.sendGroup()
}

// sendGroup sends a group of pings, and schedules another turn if any remain.
func (s *shard) sendGroup() {
	q := &s.duePings
	s.sendPings(min(q.group, q.len()))
	if q.len() > 0 && !q.isWaiting {
		q.isWaiting = true
		s.system.after(q.gap, func() { s.send(pingTurn{}) })
	}
}

// sendPings sends the first n pings of the queue.
func (s *shard) sendPings(n int) {
	s.pings = 0 // requires a frame with a new timestamp
	for range n {
		p := s.duePings.pop()
		c, seen := p.conn, p.conn.seen.Load()
		switch {
		case c.stopped.Load(), s.system.handover.Load() != nil: // the connection may have been exported
		case p.isHeartbeat:
			c.translated().lastBeat = s.lastSweep
			c.runTranslator(ports.Translator.Heartbeat)
		case c.pinged.Load() != seen:
			s.ping(c, seen)
		}
	}
}

// maxPongExtension is how much longer a late node waits for a pong. The limit frees the sockets of dead clients
// during an overload that does not end.
const maxPongExtension = 5 * time.Minute

// trackLateness records how long a sweep has waited for the shard, and sets the pong timeout of that sweep. A late node
// may have sent the ping late, or may not have read the pong yet.
func (s *shard) trackLateness(sentAt time.Time) {
	late := s.system.lateness
	if late == nil {
		return
	}
	late.Record(s.system.clock.Now().Sub(sentAt))
	s.pongExtension = 0
	if late.IsLate() {
		s.pongExtension = int32(maxPongExtension.Milliseconds())
	}
}

// isPingDue reports whether c, which was last active at the time "seen", needs a regular ping.
func (s *shard) isPingDue(c *Conn, now, seen uint32) bool {
	return int32(now-seen) >= s.system.timeouts.ping-s.pingOffset(c.slot) && c.pinged.Load() != seen
}

// ping sends a WebSocket ping frame to c. The "seen" argument is the time of the client's
// last activity.
func (s *shard) ping(c *Conn, seen uint32) {
	if s.pings%pingsPerFrame == 0 && s.system.rtt != nil {
		s.pingFrame = s.system.rtt.Ping()
	}
	s.pings++
	c.pinged.Store(seen)
	// The 10-byte ping frame is queued even if it exceeds the outbox limit. A full outbox
	// is normal for a slow client whose channels allow publications to be dropped.
	if first, err := c.out.Put(s.pingFrame, math.MaxInt); err == nil && first {
		s.scheduleFlush(c)
	}
}

// probeRTT schedules pings for active clients to measure their round-trip times. These clients are
// never idle long enough to receive a regular ping. Each client is probed at most once per ping
// interval, and the node sends at most probeRate probes per second.
func (s *shard) probeRTT(now uint32) {
	interval, passed := int(s.system.timeouts.ping), int(now-s.lastSweep)
	s.lastSweep = now
	if s.system.rtt == nil || len(s.table) == 0 {
		return
	}
	limit := probeRate * interval / 1000 / len(s.system.shards)
	s.probeCredit += min(len(s.table), limit) * min(passed, interval)
	for ; s.probeCredit >= interval; s.probeCredit -= interval {
		s.lastProbed = (s.lastProbed + 1) % len(s.table)
		c := s.table[s.lastProbed]
		if seen := c.seen.Load(); c.established.Load() && seen != now && !s.isPingDue(c, now, seen) {
			s.duePings.add(duePing{conn: c})
		}
	}
}

// pingOffset returns how much earlier than usual to ping the connection in the given slot.
// The offset is at most a fifth of the ping interval. It spreads out the pings for clients
// that connected at the same time, and makes up for the time that a ping waits for its turn.
func (s *shard) pingOffset(slot int32) int32 {
	const phi = 2654435769 // 2^32 / golden ratio, Knuth's multiplicative hash
	fifth := s.system.timeouts.ping / 5
	least := min(int32(s.system.timeouts.pingWindow.Milliseconds()), fifth)
	return least + int32(uint64(uint32(slot)*phi)*uint64(fifth-least)>>32)
}
