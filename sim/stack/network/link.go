package network

import (
	"sync"
	"sync/atomic"
	"time"
)

// Link describes the network conditions from one host to another. The zero Link has minimal
// latency and no loss.
type Link struct {
	// Latency is the one-way delay of a segment. The minimum is 20 µs.
	Latency time.Duration
	// Jitter is the maximum random delay added to each segment. Segments on a connection
	// stay in order, so a late segment delays those that follow.
	Jitter time.Duration
	// Loss is the probability of losing a segment, from 0 to 1. As in TCP, a lost segment
	// is retransmitted, which delays it and all later segments. The total delay is 0.2 s
	// after one loss, 0.6 s after two, 1.4 s after three, and so on.
	Loss float64
	// DialLoss is an additional probability of losing a connection attempt. TCP retries
	// after 1 s, 3 s, 7 s and so on.
	DialLoss float64
	// Corrupt is the probability that one bit of a segment is flipped.
	Corrupt float64
	// Bandwidth is the rate limit in bytes per second, shared by all connections. 0 means
	// no limit.
	Bandwidth int
	// Slice is the maximum number of bytes that one Read returns. 0 means no limit.
	Slice int
}

// minLatency approximates the latency of a loopback device. With zero latency, code that
// exchanges messages until a deadline would prevent virtual time from advancing.
const minLatency = 20 * time.Microsecond

// path holds the state of the network from one host to another, in one direction.
type path struct {
	from, to *Host
	link     atomic.Pointer[Link]
	cut      atomic.Bool

	// Guarded by Network.mu.
	explicit bool    // true if the link conditions were set by SetLink
	dials    uint64  // number of dials so far; used to seed each connection's random number generators
	ends     []*Conn // the receiving end of each connection that uses this path, oldest first

	mu   sync.Mutex
	busy int64 // guarded by mu; when the queued data finishes transmitting
}

// isSilent reports whether the path blocks all traffic.
func (p *path) isSilent() bool { return p.isDead() || p.from.paused.Load() }

// isDead is like isSilent, except that pausing the sending process does not count as
// blocking traffic. The kernel of a paused process still responds.
func (p *path) isDead() bool { return p.cut.Load() || p.from.off.Load() || p.to.off.Load() }

// Limits on the size of a segment. Larger writes are split into several segments. On a link
// with limited bandwidth, a segment holds as much data as the link can send in 10 ms, but
// no less than one Ethernet frame.
const (
	maxSegmentBytes = 64 << 10
	minSegmentBytes = 1460
)

func (p *path) segmentBytes() int {
	if b := p.link.Load().Bandwidth; b > 0 {
		return min(max(b/100, minSegmentBytes), maxSegmentBytes)
	}
	return maxSegmentBytes
}

// transmit queues the given number of bytes on the link and returns the time when their
// transmission ends.
func (p *path) transmit(now int64, size, bandwidth int) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy = max(p.busy, now) + transmissionTime(size, bandwidth)
	return p.busy
}

func transmissionTime(size, bandwidth int) int64 {
	return int64(time.Duration(size) * time.Second / time.Duration(bandwidth))
}
