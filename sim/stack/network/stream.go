package network

import (
	"math/rand/v2"
	"time"

	"hawser/proto/support/backoff"
)

// stream is one direction of a connection. It holds the data that has been written but not
// read. The arrival time of each segment is decided when the segment is written, so data in
// flight needs no further work. All fields are guarded by circuit.mu.
type stream struct {
	path       *path
	draws      rand.PCG // random number generator used only by this stream
	fate       fate
	buffer     *segmentBuffer // nil if there is no unread data
	instant    int64          // data written at exactly this time arrives without delay; see Host.SetPrompt
	newest     int64          // arrival time of the last segment, used to preserve order
	fin        int64          // arrival time of the FIN, or 0 if none was sent
	rst        int64          // arrival time of the reset, or 0 if none was sent
	stalled    int64          // when retransmissions began, or 0 if data is flowing normally
	unbuffered int            // number of bytes sent after the receiver closed; these are counted but not stored

	segments, bytes uint64
}

// fate describes how a middlebox, such as a firewall or NAT, has permanently affected one
// direction of a connection.
type fate uint8

const (
	through fate = iota
	halved       // half of the next write arrives, followed by a FIN
	refused      // any write triggers a reset
	lost         // all data is dropped
)

// rto is the retransmission timeout, which doubles on each retry. RFC 6298 recommends starting
// at 1 s, but Linux starts at 200 ms (TCP_RTO_MIN) and stops at 120 s (TCP_RTO_MAX).
var rto = backoff.Policy{First: 200 * time.Millisecond, Max: 120 * time.Second}

func (s *stream) isSilent() bool { return s.fate == lost || s.path.isSilent() }

// randomBool returns true with the given probability.
func (s *stream) randomBool(likely float64) bool { return likely > 0 && s.randomFloat() < likely }

// randomFloat returns a random number in [0, 1).
func (s *stream) randomFloat() float64 { return float64(s.draws.Uint64()>>11) / (1 << 53) }

// losslessDelay returns a random transit time for a segment that is not lost.
func (s *stream) losslessDelay(l *Link) int64 {
	d := max(l.Latency, minLatency)
	if l.Jitter > 0 {
		d += time.Duration(s.randomFloat() * float64(l.Jitter))
	}
	return int64(d)
}

// arrivalTime returns the arrival time for the given number of bytes, if they are sent
// immediately.
func (s *stream) arrivalTime(now int64, size int) int64 {
	if s.isSilent() {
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

// delay returns a random transit time for a segment, including retransmissions.
func (s *stream) delay(l *Link) int64 {
	d := s.losslessDelay(l)
	for retry := rto.First; retry < rto.Max && s.randomBool(l.Loss); retry = rto.Next(retry) {
		d += int64(retry)
	}
	return d
}

// put sends the bytes in p and reports whether the reader's wakeup time may have changed.
func (s *stream) put(p []byte, now int64) bool {
	if s.buffer == nil {
		s.buffer = bufferPool.Get().(*segmentBuffer)
	}
	q := s.buffer
	first := q.passed == len(q.marks)
	for len(p) > 0 {
		segment := p[:min(len(p), s.path.segmentBytes())]
		p = p[len(segment):]
		q.append(segment, s.arrivalTime(now, len(segment)))
		if s.randomBool(s.path.link.Load().Corrupt) {
			bit := s.draws.Uint64() % uint64(8*len(segment))
			q.bytes[len(q.bytes)-len(segment)+int(bit/8)] ^= 1 << (bit % 8)
		}
		s.segments++
		s.bytes += uint64(len(segment))
	}
	return first
}

// readArrived copies data that has arrived into p.
func (s *stream) readArrived(p []byte, now int64) int {
	q := s.buffer
	if q == nil || !q.advance(now) {
		return 0
	}
	if slice := s.path.link.Load().Slice; slice > 0 && slice < len(p) {
		p = p[:slice]
	}
	n := q.readArrived(p)
	if q.read == len(q.bytes) {
		s.drop()
	}
	return n
}

// drop discards all unread data.
func (s *stream) drop() {
	if s.buffer != nil {
		s.buffer.recycle()
		s.buffer = nil
	}
}

// unreadLen returns the number of bytes that are in flight or waiting to be read.
func (s *stream) unreadLen() int {
	if s.buffer == nil {
		return s.unbuffered
	}
	return len(s.buffer.bytes) - s.buffer.read
}

// hasData reports whether data is available to read.
func (s *stream) hasData(now int64) bool { return s.buffer != nil && s.buffer.advance(now) }

// nextEventTime returns the next time at which a blocked reader needs to wake up.
func (s *stream) nextEventTime() int64 {
	at := int64(never)
	if s.buffer != nil {
		at = s.buffer.nextReadableTime()
	}
	if s.fin > 0 {
		at = min(at, s.fin)
	}
	if s.rst > 0 {
		at = min(at, s.rst)
	}
	return at
}

// hold stops all traffic in flight because the network path is blocked. Data and FINs will
// be retransmitted later, but a reset is lost.
func (s *stream) hold(now int64) {
	held := s.buffer != nil && s.buffer.postpone(now, never)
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

// release resends the data that was held back. The data is sent at the next retransmission
// time, or immediately if the sender was only paused. release returns the data's arrival
// time, or 0 if there was nothing to resend.
func (s *stream) release(now int64, retransmit bool) int64 {
	if s.stalled == 0 || s.isSilent() {
		return 0
	}
	at := now
	if retransmit {
		at = nextRetry(s.stalled, now)
	}
	s.stalled, s.unbuffered = 0, 0
	l := s.path.link.Load()
	if l.Bandwidth > 0 { // bypass the link's queue so that other connections do not have to wait
		at += transmissionTime(s.unreadLen(), l.Bandwidth)
	}
	s.newest = max(s.newest, at+s.delay(l))
	at = s.newest
	if s.buffer != nil {
		s.buffer.postpone(now, at)
	}
	if s.fin == never {
		s.fin = at
	}
	return at
}

// discardInFlight discards everything that is in flight. It is called when the sender no
// longer exists.
func (s *stream) discardInFlight(now int64) {
	if s.buffer != nil {
		if !s.buffer.discardInFlight(now) {
			s.drop()
		}
	}
	if s.fin > now {
		s.fin = 0
	}
	s.stalled = 0
}

// nextRetry returns the next retransmission time for a segment, given when it was first
// sent.
func nextRetry(since, now int64) int64 {
	wait := rto.First
	for since += int64(wait); since < now; since += int64(wait) {
		wait = rto.Next(wait)
	}
	return since
}
