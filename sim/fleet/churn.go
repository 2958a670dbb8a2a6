package fleet

import (
	"math"
	"time"
)

// placeInitialClients assigns the initial clients to nodes in 100 batches, so that the
// ring's load limits take effect as if the clients had arrived gradually.
func (f *fleet) placeInitialClients() {
	const parts = 100
	for part := range parts {
		f.stale = true
		f.refreshRouting()
		for kind, k := range f.cfg.Clients.Kinds {
			all := int(math.Round(f.expectedClients(k, 0)))
			f.openSessions(uint8(kind), all*(part+1)/parts-all*part/parts)
		}
	}
}

// openSessions opens the given number of new sessions, bypassing admission control.
func (f *fleet) openSessions(kind uint8, count int) {
	f.entries.split(f.pick, count, func(entry, n int) {
		f.placeNew(entry, kind, n)
	})
}

// placeNew places new sessions on the entry node (the node chosen by the load balancer). If
// that node is full, each session goes to the node that the ring assigns to the session.
func (f *fleet) placeNew(entry int, kind uint8, count int) {
	if f.servesLocally(entry) {
		f.open(entry, kind, count)
		return
	}
	f.eachHome(-1, count, func(home, n int) {
		if home < 0 || !f.nodes[home].up {
			home = entry
		}
		f.open(home, kind, n)
	})
}

func (f *fleet) open(home int, kind uint8, count int) {
	n := f.nodes[home]
	n.add(kind, count)
	n.opened += int64(count)
	f.ledger.opened += int64(count)
}

// connectArrivals connects the users who arrive during the current time step. The arrival
// rate keeps the number of connections at its target for the time of day.
func (f *fleet) connectArrivals() {
	for kind, k := range f.cfg.Clients.Kinds {
		if k.Session == 0 {
			continue
		}
		grow := f.expectedClients(k, f.now+step) - f.expectedClients(k, f.now)
		mean := f.expectedClients(k, f.now)*step.Seconds()/k.Session.Seconds() + grow
		if n := f.churn.poisson(mean); n > 0 {
			f.dial(cohort{at: f.now, count: n, kind: uint8(kind), cause: noCause, storm: -1, cut: f.now, detectedAt: f.now})
		}
	}
}

// closeDepartures closes the connections that end during the current time step. Connections
// end when users leave, networks change, paths are reset or nodes are slow.
func (f *fleet) closeDepartures() {
	for kind, k := range f.cfg.Clients.Kinds {
		f.closeRandom(f.churn, uint8(kind), AppClosed, k.Session)
		f.closeRandom(f.path, uint8(kind), NetworkChanged, k.NetworkChange)
		f.closeRandom(f.path, uint8(kind), PathReset, k.PathReset)
	}
	for i, n := range f.nodes {
		if n.jitterUntil <= f.now || n.total == 0 {
			continue
		}
		for kind, online := range n.online {
			f.dropConnections(i, uint8(kind), f.path.binomial(online, step.Seconds()/f.cfg.Faults.JitterHazard.Seconds()), JitterTimeout, noStorm)
		}
	}
}

// closeRandom closes randomly chosen connections of one client kind across all nodes. The
// number of connections closed is drawn from a Poisson distribution based on the given mean
// connection lifetime.
func (f *fleet) closeRandom(d *dice, kind uint8, cause Cause, mean time.Duration) {
	if mean == 0 {
		return
	}
	online := &f.scratch
	online.set(len(f.nodes), func(i int) float64 { return float64(f.nodes[i].online[kind]) })
	n := d.poisson(online.total() * step.Seconds() / mean.Seconds())
	if n == 0 || online.total() == 0 {
		return
	}
	online.split(d, n, func(i, n int) { f.dropConnections(i, kind, n, cause, noStorm) })
}
