package fleet

// move transfers the given number of sessions from node i to the destination node. If the
// destination is -1, each session goes to the node that the ring assigns to the session.
// The result is the number of sessions that left node i.
//
// Each client opens its new connection before closing the old connection. If admission
// control rejects the new connection, the client stays on node i. If session moves are
// disabled, the connections are closed instead.
func (f *fleet) move(i, count, to int, closed Cause) (gone int) {
	n := f.nodes[i]
	before := n.total
	for kind, k := range f.kindsOf(n, min(count, n.total)) {
		if !f.cfg.Operations.Moves {
			f.dropConnections(i, uint8(kind), k, closed, noStorm)
			continue
		}
		missed := f.path.binomial(k, f.missShare(kind))
		f.dropConnections(i, uint8(kind), missed, MoveMissed, noStorm)
		if to >= 0 {
			f.handOver(i, to, uint8(kind), k-missed)
			continue
		}
		f.eachHome(i, k-missed, func(home, k int) { f.handOver(i, home, uint8(kind), k) })
	}
	return before - n.total
}

func (f *fleet) missShare(kind int) float64 {
	if kind >= len(f.cfg.Clients.Kinds) {
		return 0
	}
	return f.cfg.Clients.Kinds[kind].MoveMiss
}

// kindsOf chooses the given number of a node's connections at random and returns how many
// there are of each client kind.
func (f *fleet) kindsOf(n *node, count int) (picked [maxKinds]int) {
	left := n.total
	for kind, online := range n.online {
		if left == 0 {
			break
		}
		k := min(online, f.shape.binomial(count, float64(online)/float64(left)))
		picked[kind] = k
		count -= k
		left -= online
	}
	for kind, online := range n.online { // assign the connections that did not fit within the limit for each client kind
		more := min(count, online-picked[kind])
		picked[kind] += more
		count -= more
	}
	return picked
}

// handOver transfers up to the given number of sessions to another node. It transfers fewer
// if the destination node does not admit them all.
func (f *fleet) handOver(from, to int, kind uint8, count int) {
	if to < 0 || to == from || !f.nodes[to].isResponsive(f.now) {
		return
	}
	admitted, _ := f.nodes[to].admit(f.now, count)
	f.queueHandshakes(to, admitted, true)
	f.nodes[from].add(kind, -admitted)
	f.nodes[to].add(kind, admitted)
	f.ledger.moved += int64(admitted)
}
