package transport

import (
	"io"
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

// waitingPerSlot is the number of new handshakes that may wait for each slot of a handshakePool.
// One CPU takes about two seconds to work through that many.
const waitingPerSlot = 4096

// handshakePool limits how many TLS handshakes compute at the same time, so that a storm of new
// connections leaves CPUs free for deliveries. A handshake holds a slot only between receiving
// bytes and its next read or write. A slow or silent client therefore never occupies a slot.
type handshakePool struct {
	slots      chan struct{} // contains one element for each slot in use; never closed
	maxWaiting int64

	waiting   atomic.Int64
	queueFull atomic.Uint64 // handshakes that were dropped because too many were waiting
	timedOut  atomic.Uint64 // handshakes whose deadline expired while they were waiting
}

// newHandshakePool returns a pool that uses at most half of the CPUs.
func newHandshakePool() *handshakePool {
	slots := max(runtime.GOMAXPROCS(0)/2, 1)
	return &handshakePool{slots: make(chan struct{}, slots), maxWaiting: int64(slots) * waitingPerSlot}
}

// acquire waits for a slot, in order of arrival. If the queue is full, it returns io.EOF, which
// closes the socket without a response. A handshake that was admitted earlier may always wait,
// because dropping it would waste the work that it has already done.
func (p *handshakePool) acquire(deadline time.Time, admitted bool) error {
	select {
	case p.slots <- struct{}{}:
		return nil
	default:
	}
	defer p.waiting.Add(-1)
	if p.waiting.Add(1) > p.maxWaiting && !admitted {
		p.queueFull.Add(1)
		return io.EOF
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case p.slots <- struct{}{}:
		// The scheduler runs a woken goroutine ahead of all others. Without yielding, a chain
		// of handshakes would keep other goroutines off this CPU for a whole time slice.
		runtime.Gosched()
		return nil
	case <-timer.C:
		p.timedOut.Add(1)
		return os.ErrDeadlineExceeded
	}
}

func (p *handshakePool) release() { <-p.slots }
