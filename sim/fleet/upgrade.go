package fleet

import "time"

// Timings of an in-place upgrade. They match edge/node and "hawser cluster restart".
const (
	upgradeMoveRate = 200              // default minimum number of clients asked to move per second
	upgradeMoveWait = 3 * time.Second  // how long the node waits for the last client to move
	upgradeSettle   = 35 * time.Second // how long the command waits before it upgrades the next node
)

// upgrade is the state of one node's in-place upgrade. It affects only the connections that
// cannot be carried to the new binary.
type upgrade struct {
	node    int
	moving  [maxKinds]int // clients that have yet to move
	closing [maxKinds]int // clients that will be closed before the new binary starts
	rate    int           // clients asked to move per second
	execAt  time.Duration // when the new binary starts, unless clients are still moving
}

// upgradeStep advances a deploy that upgrades in place. Only one node is upgraded at a time.
func (f *fleet) upgradeStep() {
	d := &f.deploy
	if d.upgrading == nil {
		if f.now < d.settledAt || !f.othersUp() {
			return
		}
		d.upgrading, d.queue = f.beginUpgrade(d.queue[0]), d.queue[1:]
	}
	u := d.upgrading
	switch {
	case !f.nodes[u.node].up:
		d.upgrading = nil // the node has crashed, and restarts with the new binary
	case u.moving != [maxKinds]int{}:
		f.moveUncarried(u)
		u.execAt = f.now + upgradeMoveWait
	case f.now >= u.execAt:
		f.finishUpgrade(u)
	}
}

// beginUpgrade determines which connections of node i cannot be carried.
func (f *fleet) beginUpgrade(i int) *upgrade {
	d, n, e := &f.deploy, f.nodes[i], f.cfg.Edge
	u, all := &upgrade{node: i}, 0
	for kind, k := range f.cfg.Clients.Kinds {
		count := min(n.online[kind],
			f.path.binomial(n.online[kind], k.uncarriedShare(e))+f.path.poisson(d.displaced[kind]))
		f.displace(kind, float64(count))
		if f.cfg.Operations.Moves {
			u.moving[kind] = f.path.binomial(count, k.moveShare())
		}
		u.closing[kind] = count - u.moving[kind]
		all += count
	}
	u.rate = e.DrainRate
	if u.rate == 0 {
		u.rate = upgradeMoveRate
	}
	u.rate = max(u.rate, int(float64(all)/(0.8*e.DrainTimeout.Seconds()))+1)
	return u
}

// moveUncarried moves one second's worth of clients to the other nodes. Clients that no
// other node admits are closed later.
func (f *fleet) moveUncarried(u *upgrade) {
	n, others, budget := f.nodes[u.node], &f.scratch, u.rate
	others.set(len(f.nodes), func(i int) float64 {
		if i == u.node {
			return 0
		}
		return f.entries.weight(i)
	})
	for kind := range f.cfg.Clients.Kinds {
		u.moving[kind] = min(u.moving[kind], n.online[kind])
		count, before := min(budget, u.moving[kind]), n.total
		if others.total() > 0 {
			others.split(f.pick, count, func(to, k int) { f.handOver(u.node, to, uint8(kind), k) })
		}
		u.closing[kind] += count - (before - n.total)
		u.moving[kind] -= count
		budget -= count
	}
}

// finishUpgrade closes the connections that were neither carried nor moved, and starts the
// new binary. If that binary crashes, the node loses all its sockets and the deploy stops.
// The node stays down until an operator has restored the previous release.
func (f *fleet) finishUpgrade(u *upgrade) {
	d := &f.deploy
	for kind, count := range u.closing {
		f.dropConnections(u.node, uint8(kind), count, UpgradeClosed, noStorm)
	}
	d.upgrading, d.settledAt = nil, f.now+upgradeSettle
	if d.crashes {
		d.queue = nil
		f.fail(u.node, UpgradeCrashed, f.cfg.Costs.Repair)
	}
}
