package proxy

import (
	"math/rand/v2"
	"time"

	"hawser/proto/support/backoff"
)

// Toxic describes the impairments on one direction of a link. The fields have the same
// names and meanings as the fault types ("toxics") in toxiproxy. The zero Toxic has no
// effect.
type Toxic struct {
	// Latency is the one-way delay. Jitter is the maximum of a uniformly distributed extra
	// delay. Data is never reordered.
	Latency, Jitter time.Duration
	// Loss is the probability of losing a segment, from 0 to 1. As in TCP, a lost segment
	// is retransmitted and delays all later data. The first retransmission waits 200 ms,
	// the second 400 ms, and so on (RFC 6298).
	Loss float64
	// Bandwidth is the rate limit in bytes per second. 0 means no limit.
	Bandwidth int
	// Slicer is a size in bytes. Writes are split into pieces of this size, with a pause of
	// SlicerDelay between pieces. A value of 0 disables splitting.
	Slicer      int
	SlicerDelay time.Duration
	// SlowClose is the delay before one side learns that the other side has closed the
	// connection.
	SlowClose time.Duration
	// While Cut is true, the link delivers neither data nor close notifications, so both
	// sides still appear connected. It corresponds to a timeout of 0 in toxiproxy.
	Cut bool
	// If Timeout is positive, the link blocks traffic as it does for Cut, and connections
	// are closed after this duration.
	Timeout time.Duration
	// ResetPeer resets connections after this duration. A value of 0 disables the reset.
	ResetPeer time.Duration
	// LimitData closes a connection after this many bytes. 0 means no limit.
	LimitData int64
}

// combine returns the effect of applying both t and u to the same link.
func (t Toxic) combine(u Toxic) Toxic {
	t.Latency, t.Jitter = t.Latency+u.Latency, t.Jitter+u.Jitter
	t.Loss = 1 - (1-t.Loss)*(1-u.Loss)
	t.Bandwidth = int(smallerLimit(int64(t.Bandwidth), int64(u.Bandwidth)))
	t.Slicer, t.SlicerDelay = int(smallerLimit(int64(t.Slicer), int64(u.Slicer))), t.SlicerDelay+u.SlicerDelay
	t.SlowClose += u.SlowClose
	t.Cut = t.Cut || u.Cut
	t.Timeout = time.Duration(smallerLimit(int64(t.Timeout), int64(u.Timeout)))
	t.ResetPeer = time.Duration(smallerLimit(int64(t.ResetPeer), int64(u.ResetPeer)))
	t.LimitData = smallerLimit(t.LimitData, u.LimitData)
	return t
}

// smallerLimit returns the smaller of two limits, where 0 means unlimited.
func smallerLimit(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// isBlocking reports whether t blocks all traffic.
func (t Toxic) isBlocking() bool { return t.Cut || t.Timeout > 0 }

const (
	segmentBytes       = 1448                   // TCP segment size on Ethernet with timestamps
	retransmission     = 200 * time.Millisecond // minimum retransmission timeout on Linux
	maxRetransmissions = 6                      // limit for each segment; use Toxic.Cut to model a longer outage
)

// retransmissionBackoff gives the delays of a segment that is lost repeatedly. Max is TCP_RTO_MAX on Linux.
var retransmissionBackoff = backoff.Policy{First: retransmission, Max: 2 * time.Minute}

// delay returns a random transit time for the given number of bytes.
func (t Toxic) delay(size int, random *rand.Rand) time.Duration {
	d := t.Latency
	if t.Jitter > 0 {
		d += time.Duration(random.Int64N(int64(t.Jitter)))
	}
	if t.Loss <= 0 {
		return d
	}
	for range (size + segmentBytes - 1) / segmentBytes {
		for n := 0; n < maxRetransmissions && random.Float64() < t.Loss; n++ {
			d += retransmissionBackoff.Delay(n)
		}
	}
	return d
}
