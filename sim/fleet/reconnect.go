package fleet

import (
	"math"
	"time"

	"hawser/edge/transport/admission"
)

// noStorm is used in place of a storm index if a disconnect is not part of a reconnect
// storm.
const noStorm = -1

// dropConnections closes up to the given number of connections on node i and schedules the
// clients to reconnect.
func (f *fleet) dropConnections(i int, kind uint8, count int, cause Cause, storm int16) {
	n := f.nodes[i]
	count = min(count, n.online[kind])
	if count <= 0 {
		return
	}
	n.add(kind, -count)
	f.ledger.countClosed(cause, count)
	if cause == AppClosed {
		return
	}
	if storm >= 0 {
		f.storms[storm].clients += count
	}
	f.scheduleDetection(cohort{count: count, kind: kind, cause: cause, storm: storm, cut: f.now})
}

// cutAll closes all connections on node i.
func (f *fleet) cutAll(i int, cause Cause, storm int16) {
	for kind, online := range f.nodes[i].online {
		f.dropConnections(i, uint8(kind), online, cause, storm)
	}
}

// scheduleDetection determines when the clients in c detect that they are disconnected. A
// reset or close frame is detected immediately. A dead machine is detected only when a ping
// times out. The ping timer may have started up to one ping interval before the failure.
func (f *fleet) scheduleDetection(c cohort) {
	e, k := f.cfg.Edge, f.cfg.Clients.Kinds[c.kind]
	switch c.cause {
	case MachineLost:
		f.scheduleUniformly(c, f.now+e.PongTimeout, e.PingInterval, true)
	case NodePaused:
		f.scheduleUniformly(c, f.now+e.PongTimeout, min(e.PingInterval, f.pauseEnd-f.now-e.PongTimeout), true)
	case NetworkChanged:
		f.scheduleAfterOutage(c, k.NetworkGap)
	case PathCut:
		// The clients kept retrying during the outage, so they are partway through a
		// backoff delay when the network path recovers.
		c.detectedAt = f.pathBack
		f.scheduleUniformly(c, f.pathBack, min(f.cfg.Costs.BackoffMost, max(f.cfg.Costs.backoff(0), (f.pathBack-f.now)/2)), false)
	case DeployClosed, RebalanceClosed, MoveMissed, CannotMove, UpgradeClosed:
		c.detectedAt = f.now
		f.scheduleUniformly(c, f.now+f.cfg.Costs.RetryAfter, f.cfg.Costs.backoff(0), false)
	default:
		c.detectedAt = f.now
		f.scheduleUniformly(c, f.now, 0, false)
	}
}

// spreadParts is the number of smaller groups into which a large group of reconnecting
// clients is split.
const spreadParts = 64

// maxCohorts limits the number of cohorts (groups of clients) that are waiting to
// reconnect. Once the limit is reached, new cohorts are no longer split, so all clients in
// such a cohort reconnect at the same random time. This limit keeps the memory use of a
// large reconnect storm to about 200 MB.
const maxCohorts = 1 << 20

// scheduleUniformly schedules a cohort's clients uniformly over an interval. The clients of
// a small cohort are scheduled individually. A large cohort is split into spreadParts
// groups.
func (f *fleet) scheduleUniformly(c cohort, from, over time.Duration, notices bool) {
	c.notices = notices
	each := func(count int, at time.Duration) {
		c.at, c.count = at, count
		f.away.add(c)
	}
	if len(f.away.heap) >= maxCohorts {
		each(c.count, from+f.shape.durationBelow(over))
		return
	}
	if c.count <= spreadParts {
		for range c.count {
			each(1, from+f.shape.durationBelow(over))
		}
		return
	}
	f.splitIntoParts(c.count, func(i, n int) {
		width := over / spreadParts
		each(n, from+time.Duration(i)*width+f.shape.durationBelow(width))
	})
}

// scheduleAfterOutage schedules the reconnects of a cohort whose clients are temporarily
// offline. The offline time is exponentially distributed. It is counted as detection time,
// because a client cannot reconnect while it is offline.
func (f *fleet) scheduleAfterOutage(c cohort, mean time.Duration) {
	each := func(count int, gap time.Duration) {
		c.count, c.detectedAt = count, f.now+gap
		c.at = c.detectedAt
		f.away.add(c)
	}
	if c.count <= spreadParts {
		for range c.count {
			each(1, f.shape.exponential(mean))
		}
		return
	}
	f.splitIntoParts(c.count, func(i, n int) {
		q := (float64(i) + f.shape.uniform()) / spreadParts
		each(n, time.Duration(-math.Log1p(-q)*float64(mean)))
	})
}

// splitIntoParts distributes the given number of clients uniformly at random over
// spreadParts groups.
func (f *fleet) splitIntoParts(count int, part func(i, n int)) {
	for i := range spreadParts {
		n := f.shape.binomial(count, 1/float64(spreadParts-i))
		if n > 0 {
			part(i, n)
		}
		count -= n
	}
}

// runCohort performs a cohort's next action, which is either detecting the disconnect or
// dialing.
func (f *fleet) runCohort(c cohort) {
	if c.notices {
		c.detectedAt = f.now
		f.scheduleUniformly(c, f.now, 0, false)
		return
	}
	f.dial(c)
}

// dial makes a connection attempt for each client in the cohort. The load balancer chooses
// the node for each attempt.
func (f *fleet) dial(c cohort) {
	f.ledger.attempts += int64(c.count)
	f.countStormAttempts(c)
	if c.storm != noStorm || c.tries > 0 {
		f.noteContention()
	}
	if f.stale {
		f.refreshRouting()
	}
	if f.entries.total() == 0 {
		f.retry(c, c.count, 0)
		return
	}
	var slots [maxSlotSeconds + 1]int // number of rejected clients, indexed by Retry-After value in seconds
	f.entries.split(f.pick, c.count, func(entry, count int) {
		n := f.nodes[entry]
		admitted, full := n.admit(f.now, count)
		f.establishSessions(c, entry, admitted)
		f.assignRetryTimes(n, count-admitted-full, &slots)
		slots[fullRetry] += full
		n.refused += int64(count - admitted)
	})
	f.scheduleRejected(c, &slots)
}

// Retry-After values, in seconds. A rate-limited client waits at most maxSlotSeconds. A
// client that is rejected by a full node waits for fullRetry seconds.
const (
	maxSlotSeconds = int(admission.MaxSlotWait / time.Second)
	fullRetry      = 5
)

// assignRetryTimes assigns a retry time to each client that was rejected by the node's
// accept rate limit.
func (f *fleet) assignRetryTimes(n *node, count int, slots *[maxSlotSeconds + 1]int) {
	for range count {
		wait := n.slots.Next(epoch.Add(f.now), f.cfg.Edge.AcceptRate)
		slots[min(int(math.Ceil(wait.Seconds())), maxSlotSeconds)]++
	}
}

// scheduleRejected schedules retries for a cohort's rejected clients, grouped by
// Retry-After value.
func (f *fleet) scheduleRejected(c cohort, slots *[maxSlotSeconds + 1]int) {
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

// retry schedules the next connection attempt for the given number of clients. Each client
// waits for the given minimum time plus its backoff delay.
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
	f.scheduleUniformly(c, f.now+floor, ceiling, false)
}

// establishSessions resumes or creates the sessions of admitted clients.
func (f *fleet) establishSessions(c cohort, entry, count int) {
	if count == 0 {
		return
	}
	if c.cause == noCause {
		f.queueHandshakes(entry, count, false)
		f.placeNew(entry, c.kind, count)
		return
	}
	first, last := f.queueHandshakes(entry, count, true)
	f.countStormReconnects(c, count, last)
	if f.now-c.cut > f.cfg.Edge.ResumeWindow {
		f.ledger.lost += int64(count)
	}
	if f.now < f.natsEnd {
		f.ledger.degradedResumes += int64(count)
	}
	if f.servesLocally(entry) {
		f.open(entry, c.kind, count)
		f.recordReconnectTimes(c, count, first, last)
		return
	}
	f.eachHome(-1, count, func(home, n int) {
		home, relay := f.relay(entry, home)
		f.open(home, c.kind, n)
		f.recordReconnectTimes(c, n, first+relay, last+relay)
	})
}

// queueHandshakes adds the given number of handshakes to the entry node's CPU queue, and
// their subscriptions to that of the core nodes. It returns the delays of the first and last clients.
func (f *fleet) queueHandshakes(entry, count int, resumes bool) (first, last time.Duration) {
	first, last = f.nodes[entry].queueHandshakes(f.now, f.cfg.handshakeTime(resumes), count)
	coreFirst, coreLast := f.queueSubscriptions(count)
	return max(first, coreFirst), max(last, coreLast)
}

// relay returns the node that will host a session and the delay that relaying adds. If the
// home node refuses the connection or times out, the entry node hosts the session.
func (f *fleet) relay(entry, home int) (at int, takes time.Duration) {
	costs := f.cfg.Costs
	switch {
	case home == entry || home < 0:
		return entry, 0
	case f.nodes[home].isResponsive(f.now):
		return home, 3 * costs.PeerRTT // one round trip each for the TCP handshake, the TLS handshake and RelayOpen
	case f.nodes[home].machine && !f.nodes[home].up:
		return entry, costs.PeerRTT
	}
	return entry, costs.RelayTimeout
}

// recordReconnectTimes records the reconnect times of the given number of clients. Their
// CPU delays are drawn uniformly from the given range, and their round-trip times follow
// the distribution for their client kind.
func (f *fleet) recordReconnectTimes(c cohort, count int, first, last time.Duration) {
	l := f.ledger.tallyFor(c.cause)
	paths := &f.rtt[c.kind]
	trips := time.Duration(f.cfg.Costs.RoundTrips)
	add := func(n int, stratum int, turn float64) {
		attempt := trips*paths[stratum] + first + time.Duration(turn*float64(last-first))
		l.attempt.Add(attempt, n)
		l.reconnect.Add(f.now-c.detectedAt+attempt, n)
		l.detection.Add(c.detectedAt-c.cut, n)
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
