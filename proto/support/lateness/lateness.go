// Package lateness tells a node whether it is itself too slow to trust its timeouts.
//
// A timeout proves that the other side has failed only if this side has been sending and reading in time. A node that
// lacks CPU time would otherwise close healthy clients and leave healthy core nodes, and thereby add to its load. The
// idea is the local health awareness of Lifeguard (arXiv:1707.00788).
//
// A Meter receives delays that only the node itself can have caused, such as those of its timers and of its own
// queues. It must not receive a delay that includes a network or another process.
// A timer alone would miss a queue that grows while the scheduler is fair.
package lateness

import (
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/support/steady"
)

// Factor is how many times longer a late node waits before it concludes that another node has failed.
const Factor = 4

const (
	// minDelay is the shortest delay that counts. The timers of a busy node that keeps up are rarely as late.
	minDelay = 100 * time.Millisecond
	// Each second counts with its longest delay, up to maxDelay. One pause is therefore not lateness, however long it is.
	maxDelay = time.Second
	// A node is late if the delays within the window add up to the threshold.
	window, threshold = 10 * time.Second, 3 * maxDelay / 2
	// memory is how long a node then stays late, because its queues empty only after the cause has ended.
	memory = 10 * time.Second
)

// A Meter decides whether a node is late. It is safe for concurrent use. The zero value is ready to use, and a nil
// Meter is never late.
type Meter struct {
	lateAt atomic.Int64 // when the threshold was last reached, from steady.Nanos

	mu    sync.Mutex
	peaks []peak // at most one for each second of the window, starting with the oldest; guarded by mu
}

// A peak is the longest delay that has ended within a second.
type peak struct {
	since time.Time
	delay time.Duration
}

// Record records a delay that has just ended.
func (m *Meter) Record(delay time.Duration) {
	if m == nil || delay < minDelay {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for len(m.peaks) > 0 && now.Sub(m.peaks[0].since) > window {
		m.peaks = m.peaks[1:]
	}
	if len(m.peaks) == 0 || now.Sub(m.peaks[len(m.peaks)-1].since) >= time.Second {
		m.peaks = append(m.peaks, peak{since: now})
	}
	newest := &m.peaks[len(m.peaks)-1]
	newest.delay = max(newest.delay, min(delay, maxDelay))
	var sum time.Duration
	for _, p := range m.peaks {
		sum += p.delay
	}
	if sum >= threshold {
		m.lateAt.Store(steady.Nanos(now))
	}
}

// IsLate reports whether the node has recently been late. It does not block.
func (m *Meter) IsLate() bool {
	if m == nil {
		return false
	}
	at := m.lateAt.Load()
	return at != 0 && steady.Since(at) < memory
}

// Extend returns the timeout, multiplied by Factor if isLate is true.
func Extend(timeout time.Duration, isLate bool) time.Duration {
	if isLate {
		return Factor * timeout
	}
	return timeout
}
