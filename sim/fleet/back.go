package fleet

import (
	"math"
	"time"

	"hawser/edge/transport/admission"
)

// noStorm is the storm of clients that come back by themselves.
const noStorm = -1

// cut closes count connections of a node, at most those it has, and sends
// their clients on their way back.
func (f *fleet) cut(i int, kind uint8, count int, cause Cause, storm int16) {
	n := f.nodes[i]
	count = min(count, n.online[kind])
	if count <= 0 {
		return
	}
	n.add(kind, -count)
	f.ledger.close(cause, count)
	if cause == AppClosed {
		return
	}
	if storm >= 0 {
		f.storms[storm].clients += count
	}
	f.sendAway(cohort{count: count, kind: kind, cause: cause, storm: storm, cut: f.now})
}

// cutAll is cut for all connections of a node.
func (f *fleet) cutAll(i int, cause Cause, storm int16) {
	for kind, online := range f.nodes[i].online {
		f.cut(i, uint8(kind), online, cause, storm)
	}
}

// sendAway plans when the clients of c know that they are cut off. A reset and
// a close frame say so at once; a dead machine does not, and a client hears
// nothing until its own patience ends: the last byte came up to a ping interval
// before the cut.
func (f *fleet) sendAway(c cohort) {
	e, k := f.cfg.Edge, f.cfg.Clients.Kinds[c.kind]
	switch c.cause {
	case MachineLost:
		f.spread(c, f.now+e.PongTimeout, e.PingInterval, true)
	case NodePaused:
		f.spread(c, f.now+e.PongTimeout, min(e.PingInterval, f.pauseEnd-f.now-e.PongTimeout), true)
	case NetworkChanged:
		f.gap(c, k.NetworkGap)
	case PathCut:
		// It tried all the while, so it is somewhere in a wait when the path is back.
		c.knew = f.pathBack
		f.spread(c, f.pathBack, min(f.cfg.Costs.BackoffMost, max(f.cfg.Costs.backoff(0), (f.pathBack-f.now)/2)), false)
	case DeployClosed, RebalanceClosed, MoveMissed:
		c.knew = f.now
		f.spread(c, f.now+f.cfg.Costs.RetryAfter, f.cfg.Costs.backoff(0), false)
	default:
		c.knew = f.now
		f.spread(c, f.now, f.cfg.Costs.AtOnce, false)
	}
}

// spreadParts is into how many cohorts a large one is cut.
const spreadParts = 64

// crowded is from how many cohorts on a new one is not cut up: its clients come
// back together, at a moment drawn for all. It bounds the memory of a storm over
// many nodes to some 200 MB.
const crowded = 1 << 20

// spread plans a cohort for uniformly drawn moments: one by one while they are
// few, else by parts.
func (f *fleet) spread(c cohort, from, over time.Duration, notices bool) {
	c.notices = notices
	each := func(count int, at time.Duration) {
		c.at, c.count = at, count
		f.away.add(c)
	}
	if len(f.away.heap) >= crowded {
		each(c.count, from+f.shape.below(over))
		return
	}
	if c.count <= spreadParts {
		for range c.count {
			each(1, from+f.shape.below(over))
		}
		return
	}
	f.parts(c.count, func(i, n int) {
		width := over / spreadParts
		each(n, from+time.Duration(i)*width+f.shape.below(width))
	})
}

// gap plans a cohort for the end of exponential times without a network, and
// the wait after that. The device knows at once, so the gap counts as
// detection: nothing could be done in it.
func (f *fleet) gap(c cohort, mean time.Duration) {
	wait := f.cfg.Costs.AtOnce
	each := func(count int, gap time.Duration) {
		c.count, c.knew = count, f.now+gap
		c.at = c.knew + f.shape.below(wait)
		f.away.add(c)
	}
	if c.count <= spreadParts {
		for range c.count {
			each(1, f.shape.exponential(mean))
		}
		return
	}
	f.parts(c.count, func(i, n int) {
		q := (float64(i) + f.shape.uniform()) / spreadParts
		each(n, time.Duration(-math.Log1p(-q)*float64(mean)))
	})
}

// parts cuts count into spreadParts, each client being in any with the same
// chance.
func (f *fleet) parts(count int, part func(i, n int)) {
	for i := range spreadParts {
		n := f.shape.binomial(count, 1/float64(spreadParts-i))
		if n > 0 {
			part(i, n)
		}
		count -= n
	}
}

// comeBack is the moment of a cohort.
func (f *fleet) comeBack(c cohort) {
	if c.notices {
		c.knew = f.now
		f.spread(c, f.now, f.cfg.Costs.AtOnce, false)
		return
	}
	f.dial(c)
}

// dial has a cohort try: each client at the node that a balancer gives it.
func (f *fleet) dial(c cohort) {
	f.ledger.attempts += int64(c.count)
	f.tellStorm(c)
	if f.stale {
		f.refresh()
	}
	if f.entries.total() == 0 {
		f.retry(c, c.count, 0)
		return
	}
	var slots [maxSlotSeconds + 1]int // refused clients by the second of their slot
	f.entries.split(f.pick, c.count, func(entry, count int) {
		n := f.nodes[entry]
		admitted, full := n.admit(f.now, count)
		f.land(c, entry, admitted)
		f.refuse(n, count-admitted-full, &slots)
		slots[fullRetry] += full
		n.refused += int64(count - admitted)
	})
	f.refused(c, &slots)
}

// maxSlotSeconds is the longest Retry-After of a slot, and fullRetry that of
// admission.RefuseFull.
const (
	maxSlotSeconds = int(admission.MaxSlotWait / time.Second)
	fullRetry      = 5
)

// refuse gives clients that came too fast for a node a slot each.
func (f *fleet) refuse(n *node, count int, slots *[maxSlotSeconds + 1]int) {
	for range count {
		wait := n.slots.Next(epoch.Add(f.now), f.cfg.Edge.AcceptRate)
		slots[min(int(math.Ceil(wait.Seconds())), maxSlotSeconds)]++
	}
}

// refused sends the refused of a cohort away, those with one Retry-After
// together.
func (f *fleet) refused(c cohort, slots *[maxSlotSeconds + 1]int) {
	for seconds, count := range slots {
		if count == 0 {
			continue
		}
		floor := time.Duration(seconds) * time.Second
		f.ledger.refused += int64(count)
		f.ledger.longestSlot = max(f.ledger.longestSlot, floor)
		if c.storm >= 0 {
			f.storms[c.storm].refused += count
		}
		f.retry(c, count, floor)
	}
}

// retry plans the next attempt of clients that failed: after floor at least.
func (f *fleet) retry(c cohort, count int, floor time.Duration) {
	if count == 0 {
		return
	}
	c.count = count
	ceiling := f.cfg.Costs.backoff(int(c.tries) + 1)
	if c.cause == noCause {
		ceiling = f.cfg.Costs.backoff(int(c.tries))
	}
	c.tries = min(c.tries+1, 64)
	f.spread(c, f.now+floor, ceiling, false)
}

// land gives admitted clients their session back, or a new one.
func (f *fleet) land(c cohort, entry, count int) {
	if count == 0 {
		return
	}
	if c.cause == noCause {
		f.queue(entry, count, false)
		f.settleNew(entry, c.kind, count)
		return
	}
	first, last := f.queue(entry, count, true)
	f.stormBack(c, count)
	if f.now-c.cut > f.cfg.Edge.ResumeWindow {
		f.ledger.lost += int64(count)
	}
	if f.now < f.natsEnd {
		f.ledger.degradedResumes += int64(count)
	}
	if f.takes(entry) {
		f.open(entry, c.kind, count)
		f.measure(c, count, first, last)
		return
	}
	f.eachHome(-1, count, func(home, n int) {
		home, relay := f.relay(entry, home)
		f.open(home, c.kind, n)
		f.measure(c, n, first+relay, last+relay)
	})
}

// queue has an entry's CPU do the handshakes.
func (f *fleet) queue(entry, count int, resumes bool) (first, last time.Duration) {
	costs := f.cfg.Costs
	each := costs.Handshake
	if resumes {
		each += costs.Resume
	}
	each = time.Duration(float64(each) / (f.cfg.Cores * (1 - costs.Busy)))
	return f.nodes[entry].work(f.now, each, count)
}

// relay is the way from the entry to a home: its node and what it takes. A
// home that does not answer costs a refusal, or all of the patience with it,
// and then the session is on the entry.
func (f *fleet) relay(entry, home int) (at int, takes time.Duration) {
	costs := f.cfg.Costs
	switch {
	case home == entry || home < 0:
		return entry, 0
	case f.nodes[home].answers(f.now):
		return home, 3 * costs.PeerRTT // TCP, TLS, and the answer to RelayOpen
	case f.nodes[home].machine && !f.nodes[home].up:
		return entry, costs.PeerRTT
	}
	return entry, costs.RelayTimeout
}

// measure counts how long clients took: their turns at the CPU are spread from
// first to last, their paths over all of their kind.
func (f *fleet) measure(c cohort, count int, first, last time.Duration) {
	l := f.ledger.of(c.cause)
	paths := &f.rtt[c.kind]
	trips := time.Duration(f.cfg.Costs.RoundTrips)
	add := func(n int, stratum int, turn float64) {
		attempt := trips*paths[stratum] + first + time.Duration(turn*float64(last-first))
		l.attempt.Add(attempt, n)
		l.reconnect.Add(f.now-c.knew+attempt, n)
		l.detection.Add(c.knew-c.cut, n)
	}
	if whole := count / rttStrata; whole > 0 {
		for i := range rttStrata {
			add(whole, i, f.shape.uniform())
		}
	}
	for range count % rttStrata {
		add(1, f.shape.index(rttStrata), f.shape.uniform())
	}
}
