package peer

// IdleProbes returns the number of nodes to which the Port has an idle probe connection.
func (p *Port) IdleProbes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.idleProbes)
}
