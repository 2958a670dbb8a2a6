package network

// What balancers, firewalls and NATs do to connections that are up. match gets
// the host that dialed and the one that accepted; it is called under a lock and
// must not call the Network. Each method returns how many connections matched.

// Reset ends connections with a reset for both ends.
func (n *Network) Reset(match func(from, to string) bool) int {
	return n.meddle(match, func(k *circuit, now int64) {
		k.ends[0].resetAt(now, now)
		k.ends[1].resetAt(now, now)
	})
}

// Truncate ends connections in the middle of a frame: the last segment that is
// on its way arrives by half, and then both ends read io.EOF. When nothing is on
// its way, that becomes of the next Write.
func (n *Network) Truncate(match func(from, to string) bool) int {
	return n.meddle(match, func(k *circuit, now int64) {
		cut := false
		for i := range k.ends {
			if q := k.ends[i].in.cargo; q != nil {
				cut = q.halve(now) || cut
			}
		}
		if cut {
			k.sever(now)
			return
		}
		k.ends[0].in.fate, k.ends[1].in.fate = halved, halved
	})
}

// Silence has connections swallow all, for good. Both ends stay open, as over a
// cut; later connections are not affected.
func (n *Network) Silence(match func(from, to string) bool) int {
	return n.meddle(match, func(k *circuit, now int64) {
		for i := range k.ends {
			k.ends[i].in.fate = lost
			k.ends[i].in.hold(now)
		}
		k.watch(now)
	})
}

// Rebind is what a NAT does that has forgotten a connection: the accepting side gets
// nothing any more, and the dialing side gets a reset when it next sends something, as
// it comes from another address.
func (n *Network) Rebind(match func(from, to string) bool) int {
	return n.meddle(match, func(k *circuit, now int64) {
		k.ends[0].in.fate, k.ends[1].in.fate = lost, refused
		k.ends[0].in.hold(now)
		k.watch(now)
	})
}

func (n *Network) meddle(match func(from, to string) bool, f func(k *circuit, now int64)) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.now()
	for k := n.first; k != nil; k = k.next {
		if match(k.ends[0].process.host.name, k.ends[1].process.host.name) {
			count++
			k.mu.Lock()
			f(k, now)
			k.mu.Unlock()
		}
	}
	return count
}
