package transport

import (
	"context"
	"runtime"
	"sync/atomic"
)

// handshakePool limits how many TLS handshakes compute at the same time, so that a storm of new
// connections leaves CPUs free for deliveries. A handshake holds a slot only between receiving
// bytes and its next read or write. A slow or silent client therefore never occupies a slot. The
// turnstile limits the number of handshakes that wait for a slot.
type handshakePool struct {
	slots   chan struct{} // contains one element for each slot in use; never closed
	waiting atomic.Int64
}

// newHandshakePool returns a pool that uses at most half of the CPUs.
func newHandshakePool() *handshakePool {
	return &handshakePool{slots: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))}
}

// acquire waits for a slot, in order of arrival.
func (p *handshakePool) acquire() {
	select {
	case p.slots <- struct{}{}:
		return
	default:
	}
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	p.slots <- struct{}{}
	// The scheduler runs a woken goroutine ahead of all others. Without yielding, a chain
	// of handshakes would keep other goroutines off this CPU for a whole time slice.
	runtime.Gosched()
}

func (p *handshakePool) release() { <-p.slots }

// catchUp waits until the handshakes that are waiting now have got a slot, or until ctx is done.
func (p *handshakePool) catchUp(ctx context.Context) {
	select {
	case p.slots <- struct{}{}:
		p.release()
	case <-ctx.Done():
	}
}
