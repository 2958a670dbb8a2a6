package recent

import "sync/atomic"

// paceWindow is the time over which the pace of a channel is taken, in milliseconds.
const paceWindow = 10_000

// Pace counts the publications of a channel by window: its number is in the upper half, the
// count in the lower. Deliver writes it, from one goroutine for a channel.
type Pace struct{ now, before atomic.Uint64 }

// Count counts one.
func (p *Pace) Count(millis uint32) {
	window := uint64(millis / paceWindow)
	if last := p.now.Load(); last>>32 != window {
		p.before.Store(last)
		p.now.Store(window << 32)
	}
	p.now.Add(1)
}

// PerSecond returns the publications a second of the last whole window.
func (p *Pace) PerSecond(millis uint32) float64 {
	last := uint64(millis/paceWindow) - 1
	for _, w := range []uint64{p.now.Load(), p.before.Load()} {
		if w>>32 == last {
			return float64(uint32(w)) / (paceWindow / 1000)
		}
	}
	return 0
}
