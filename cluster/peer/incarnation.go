package peer

// SetIncarnation sets the incarnation number reported in probe responses. An evicted node
// registers again without restarting, and its probe responses must then match its new
// record in the ring. A value lower than the current number is ignored.
func (p *Port) SetIncarnation(n uint64) {
	for {
		before := p.incarnation.Load()
		if n <= before || p.incarnation.CompareAndSwap(before, n) {
			return
		}
	}
}

// Incarnation returns the incarnation reported in probe responses.
func (p *Port) Incarnation() uint64 { return p.incarnation.Load() }
