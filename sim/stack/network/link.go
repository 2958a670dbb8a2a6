package network

import (
	"sync"
	"sync/atomic"
	"time"
)

// Link says how bytes travel from one host to another. The zero Link is as
// quick as can be and loses nothing.
type Link struct {
	// Latency is how long a segment takes, at least 20 µs.
	Latency time.Duration
	// Jitter is the most that is added to Latency, drawn for each segment.
	// Segments of one connection stay in order, so a late one delays the next.
	Jitter time.Duration
	// Loss is how likely a segment is lost, from 0 to 1. As with TCP it arrives
	// later instead, by 0.2 s, 0.6 s, 1.4 s …, and all behind it wait.
	Loss float64
	// DialLoss is how likely an attempt to connect is lost on top of that. TCP
	// tries again after 1 s, 3 s, 7 s ….
	DialLoss float64
	// Corrupt is how likely one bit of a segment is turned.
	Corrupt float64
	// Bandwidth is in bytes a second, shared by all connections. 0: no limit.
	Bandwidth int
	// Slice is the most bytes that one Read gets. 0: no limit.
	Slice int
}

// minLatency keeps virtual time moving: code that talks until a deadline would
// never see it if talking took no time. It is that of a loopback device.
const minLatency = 20 * time.Microsecond

// path is the state of one direction between two hosts.
type path struct {
	from, to *Host
	link     atomic.Pointer[Link]
	cut      atomic.Bool

	// Guarded by Network.mu.
	explicit bool    // SetLink has set link
	dials    uint64  // numbers the random streams
	ends     []*Conn // that it leads to, oldest first

	mu   sync.Mutex
	busy int64 // guarded by mu; until when all that was sent is being sent
}

// silent reports whether nothing gets through.
func (p *path) silent() bool { return p.dead() || p.from.paused.Load() }

// dead is silent but for a pause of the sender, whose kernel goes on.
func (p *path) dead() bool { return p.cut.Load() || p.from.off.Load() || p.to.off.Load() }

// Sizes of what arrives as one: a Write of more is several segments. On a link
// with a limit they are 10 ms of it, and at least what an Ethernet frame carries.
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

// transmit queues size bytes behind all others of the link.
func (p *path) transmit(now int64, size, bandwidth int) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy = max(p.busy, now) + transmission(size, bandwidth)
	return p.busy
}

func transmission(size, bandwidth int) int64 {
	return int64(time.Duration(size) * time.Second / time.Duration(bandwidth))
}
