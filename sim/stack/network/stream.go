package network

import (
	"math/rand/v2"
	"time"
)

// stream is one direction of a connection: what was written at one end and not
// read at the other. Segments carry the moment of their arrival, which is
// decided when they are written; nothing happens in between. It is guarded by
// its circuit's mutex.
type stream struct {
	path    *path
	draws   rand.PCG // of this stream alone
	fate    fate
	cargo   *cargo // nil when there is nothing unread
	instant int64  // what is sent at this moment arrives at it: see SetPrompt
	newest  int64  // arrival of what was sent last: nothing overtakes it
	fin     int64  // when the end arrives; 0: not sent
	rst     int64  // when a reset arrives; 0: not sent
	stalled int64  // since when a lost segment is sent again and again; 0: none is
	adrift  int    // bytes of it for an end that is no more: they have no cargo

	segments, bytes uint64
}

// fate is what a middlebox does to one stream, for good.
type fate uint8

const (
	through fate = iota
	halved       // the next write arrives by half, and then the end
	refused      // whatever is sent is answered with a reset
	lost         // nothing arrives
)

// retryAfter is the first of TCP's retransmission timeouts, each twice the one
// before; RFC 6298 asks for 1 s, Linux takes 200 ms (TCP_RTO_MIN).
const retryAfter = 200 * time.Millisecond

// maxRetryAfter is the last: TCP_RTO_MAX of Linux.
const maxRetryAfter = 120 * time.Second

func (s *stream) silent() bool { return s.fate == lost || s.path.silent() }

// chance draws whether something happens that is so likely.
func (s *stream) chance(likely float64) bool { return likely > 0 && s.draw() < likely }

// draw is a number in [0, 1).
func (s *stream) draw() float64 { return float64(s.draws.Uint64()>>11) / (1 << 53) }

// trip draws how long a segment takes that is not lost.
func (s *stream) trip(l *Link) int64 {
	d := max(l.Latency, minLatency)
	if l.Jitter > 0 {
		d += time.Duration(s.draw() * float64(l.Jitter))
	}
	return int64(d)
}

// arrival decides when something of size bytes arrives that is sent now.
func (s *stream) arrival(now int64, size int) int64 {
	if s.silent() {
		if s.stalled == 0 {
			s.stalled = now
		}
		return never
	}
	if s.instant == now {
		return now
	}
	l := s.path.link.Load()
	at := now
	if l.Bandwidth > 0 {
		at = s.path.transmit(now, size, l.Bandwidth)
	}
	s.newest = max(s.newest, at+s.delay(l))
	return s.newest
}

// delay draws how long a segment takes, with all that is lost of it on the way.
func (s *stream) delay(l *Link) int64 {
	d := s.trip(l)
	for retry := retryAfter; retry < maxRetryAfter && s.chance(l.Loss); retry *= 2 {
		d += int64(retry)
	}
	return d
}

// put sends p. It reports whether that changes when the reader has something to
// do.
func (s *stream) put(p []byte, now int64) bool {
	if s.cargo == nil {
		s.cargo = cargoPool.Get().(*cargo)
	}
	q := s.cargo
	first := q.passed == len(q.marks)
	for len(p) > 0 {
		segment := p[:min(len(p), s.path.segmentBytes())]
		p = p[len(segment):]
		q.append(segment, s.arrival(now, len(segment)))
		if s.chance(s.path.link.Load().Corrupt) {
			bit := s.draws.Uint64() % uint64(8*len(segment))
			q.bytes[len(q.bytes)-len(segment)+int(bit/8)] ^= 1 << (bit % 8)
		}
		s.segments++
		s.bytes += uint64(len(segment))
	}
	return first
}

// take reads what has arrived.
func (s *stream) take(p []byte, now int64) int {
	q := s.cargo
	if q == nil || !q.land(now) {
		return 0
	}
	if slice := s.path.link.Load().Slice; slice > 0 && slice < len(p) {
		p = p[:slice]
	}
	n := q.take(p)
	if q.read == len(q.bytes) {
		s.drop()
	}
	return n
}

// drop forgets what is unread.
func (s *stream) drop() {
	if s.cargo != nil {
		s.cargo.recycle()
		s.cargo = nil
	}
}

// unread is how many bytes are on their way or wait for the reader.
func (s *stream) unread() int {
	if s.cargo == nil {
		return s.adrift
	}
	return len(s.cargo.bytes) - s.cargo.read
}

// arrived reports whether there is something to read now.
func (s *stream) arrived(now int64) bool { return s.cargo != nil && s.cargo.land(now) }

// next is when the reader has something to do.
func (s *stream) next() int64 {
	at := int64(never)
	if s.cargo != nil {
		at = s.cargo.next()
	}
	if s.fin > 0 {
		at = min(at, s.fin)
	}
	if s.rst > 0 {
		at = min(at, s.rst)
	}
	return at
}

// hold loses all that has not arrived by now: the path went silent. TCP sends it
// again and again, but for a reset.
func (s *stream) hold(now int64) {
	held := s.cargo != nil && s.cargo.postpone(now, never)
	if s.fin > now {
		s.fin, held = never, true
	}
	if s.rst > now {
		s.rst = 0
	}
	if held && s.stalled == 0 {
		s.stalled = now
	}
}

// release sends again what was held, at TCP's next attempt or, when the sender
// had only been paused, at once. It returns when that arrives, or 0.
func (s *stream) release(now int64, retransmit bool) int64 {
	if s.stalled == 0 || s.silent() {
		return 0
	}
	at := now
	if retransmit {
		at = nextRetry(s.stalled, now)
	}
	s.stalled, s.adrift = 0, 0
	l := s.path.link.Load()
	if l.Bandwidth > 0 { // not behind the others: they do not wait for it
		at += transmission(s.unread(), l.Bandwidth)
	}
	s.newest = max(s.newest, at+s.delay(l))
	at = s.newest
	if s.cargo != nil {
		s.cargo.postpone(now, at)
	}
	if s.fin == never {
		s.fin = at
	}
	return at
}

// lose forgets what has not arrived by now: its sender is no more.
func (s *stream) lose(now int64) {
	if s.cargo != nil {
		if !s.cargo.lose(now) {
			s.drop()
		}
	}
	if s.fin > now {
		s.fin = 0
	}
	s.stalled = 0
}

// nextRetry is when TCP sends a segment again that was first sent at since.
func nextRetry(since, now int64) int64 {
	wait := retryAfter
	for since += int64(wait); since < now; since += int64(wait) {
		wait = min(2*wait, maxRetryAfter)
	}
	return since
}
