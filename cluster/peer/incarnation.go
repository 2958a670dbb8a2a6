package peer

// SetIncarnation sets the incarnation that probe responses report. It is needed because an
// evicted node registers again without restarting, and the node's responses must match its
// new record. A value lower than the current incarnation is ignored.
func (p *Port) SetIncarnation(n uint64) {
	for {
		before := p.incarnation.Load()
		if n <= before || p.incarnation.CompareAndSwap(before, n) {
			return
		}
	}
}

// Incarnation returns the incarnation that probes report.
func (p *Port) Incarnation() uint64 { return p.incarnation.Load() }
