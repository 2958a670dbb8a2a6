package network

// The methods in this file simulate the effects of load balancers, firewalls and NAT
// devices on established connections. The "match" callback receives the names of the
// dialing and accepting hosts. The callback runs under a lock and must not call methods of
// the Network. Each method in this file returns the number of matching connections.

// Reset sends a reset to both ends of each matching connection.
func (n *Network) Reset(match func(from, to string) bool) int {
	return n.forEachMatch(match, func(k *circuit, now int64) {
		k.ends[0].resetAt(now, now)
		k.ends[1].resetAt(now, now)
	})
}

// Truncate closes connections in the middle of a frame. Only half of the last segment in
// flight arrives, and then both ends read io.EOF. If nothing is in flight, the next Write
// is truncated instead.
func (n *Network) Truncate(match func(from, to string) bool) int {
	return n.forEachMatch(match, func(k *circuit, now int64) {
		cut := false
		for i := range k.ends {
			if q := k.ends[i].in.buffer; q != nil {
				cut = q.truncateLastSegment(now) || cut
			}
		}
		if cut {
			k.sendFINs(now)
			return
		}
		k.ends[0].in.fate, k.ends[1].in.fate = halved, halved
	})
}

// Silence permanently drops all traffic on the matching connections, but leaves both ends
// open. New connections are not affected.
func (n *Network) Silence(match func(from, to string) bool) int {
	return n.forEachMatch(match, func(k *circuit, now int64) {
		for i := range k.ends {
			k.ends[i].in.fate = lost
			k.ends[i].in.hold(now)
		}
		k.updateTimeouts(now)
	})
}

// Rebind simulates an expired NAT mapping. The accepting side does not receive any more
// data. The dialing side receives a reset the next time it sends data, because its source
// address has changed.
func (n *Network) Rebind(match func(from, to string) bool) int {
	return n.forEachMatch(match, func(k *circuit, now int64) {
		k.ends[0].in.fate, k.ends[1].in.fate = lost, refused
		k.ends[0].in.hold(now)
		k.updateTimeouts(now)
	})
}

func (n *Network) forEachMatch(match func(from, to string) bool, f func(k *circuit, now int64)) (count int) {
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
