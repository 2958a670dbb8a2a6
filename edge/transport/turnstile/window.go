package turnstile

import "time"

const (
	// The limits of a window, in clients. The minimum lets a node that is always late admit some clients.
	minWindow, initialWindow, maxWindow = 2, 8, 4096
	// targetDelay is how much the work of new clients may delay a probe, and thereby the messages of
	// established clients. It is far below every timeout, but long enough for the node to batch that work.
	targetDelay = 200 * time.Millisecond
)

// A window is the number of clients that may be admitted before a probe confirms that they were served.
type window struct {
	size float64
	base time.Duration // the part of a probe's delay that new clients do not cause, such as a slow link
}

// adjust changes the size after a probe. The window grows beyond its initial size only if a client has had to wait.
func (w *window) adjust(delay time.Duration, wasFull bool) {
	w.base = min(w.base, delay)
	factor := 2 * float64(targetDelay) / float64(targetDelay+delay-w.base) // 2 without a queue, and 1 at the target
	switch {
	case delay >= probeTimeout:
		w.size = minWindow
	case factor < 1, wasFull:
		w.size *= max(factor, 0.5)
	case w.size < initialWindow:
		w.size = min(w.size*factor, initialWindow)
	}
	w.size = min(max(w.size, minWindow), maxWindow)
}
