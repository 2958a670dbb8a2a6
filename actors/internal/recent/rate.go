package recent

import "sync/atomic"

// rateWindow is the period over which a channel's publication rate is measured, in
// milliseconds.
const rateWindow = 10_000

// RateCounter counts a channel's publications in the current and previous time windows.
// Each field stores the window number in its upper 32 bits and the count in its lower 32
// bits. Only the goroutine that delivers the channel's publications writes to the counter.
type RateCounter struct{ current, previous atomic.Uint64 }

// Add counts one publication at the given time.
func (p *RateCounter) Add(millis uint32) {
	window := uint64(millis / rateWindow)
	if last := p.current.Load(); last>>32 != window {
		p.previous.Store(last)
		p.current.Store(window << 32)
	}
	p.current.Add(1)
}

// PerSecond returns the publication rate during the last complete window.
func (p *RateCounter) PerSecond(millis uint32) float64 {
	last := uint64(millis/rateWindow) - 1
	for _, w := range []uint64{p.current.Load(), p.previous.Load()} {
		if w>>32 == last {
			return float64(uint32(w)) / (rateWindow / 1000)
		}
	}
	return 0
}
