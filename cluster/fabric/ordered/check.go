package ordered

import (
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// checkChannel compares a live channel with its stream. If a check is already running or
// the channel is not live, the new check is postponed. The new check cannot be skipped,
// because the read in progress may have started before the missing messages were stored, or
// may cover only one message.
func (l *tracker) checkChannel(c *channel) {
	if c.state == stateIdle || l.channels[c.subject] != c || l.isUnchecked {
		return
	}
	if c.checking || c.state != stateLive {
		c.recheck = true
		return
	}
	c.checking, c.recheck, c.isInDoubt = true, false, true
	l.count.Checks.Add(1)
	s, known, breaks := c.stream, c.chain.last, l.lane.Link.Breaks.Load()
	asked := l.reader.Do(func() {
		l.reader.LastInBackground(s, c.storedSubject, func(a history.End, err *status.Error) {
			l.lane.Post(func() { l.handleCheck(c, known, breaks, a, err) })
		})
	})
	if !asked {
		c.checking = false
	}
}

// handleCheck processes the result of a channel check. Two parameters describe the state at
// the start of the check: "asked" is the newest known sequence number, and "breaks" is the
// NATS connection's disconnect count. Messages that arrived during the check may be missing from the
// result.
//
// A failed check is retried after a short delay, so that a missing message is detected
// before the next audit. The reader backs off if the lookups keep failing.
func (l *tracker) handleCheck(c *channel, asked, breaks uint64, a history.End, err *status.Error) {
	c.checking = false
	switch {
	case c.state != stateLive || l.channels[c.subject] != c:
		l.checkChannel(c) // postponed until the channel is live
		return
	case err != nil:
		l.checkLater(c)
		return
	case c.recheck:
		defer l.checkChannel(c)
	}
	if a.Epoch != c.epoch {
		return
	}
	c.isInDoubt = false
	known := c.chain.last
	isEmptied := a.Seq == 0 && a.UpTo >= known
	switch {
	case a.Seq > known:
		c.target = max(c.target, a.Seq)
		l.awaitTarget(c, graceFor(a.Time, c.stream.Leadership(), l.reader.Now()))
	case a.UpTo > 0 && a.UpTo < asked:
		l.verifyStream(c) // the stream was rewound, or the replica is lagging
	case a.Seq == known && a.Time != c.chain.lastTime, a.Seq > 0 && a.Seq < known && a.UpTo >= known:
		l.reportLoss(c) // the stream was rewound, because retention would have removed older messages first
	case a.UpTo > 0 && a.UpTo < c.stream.End():
		c.isInDoubt = true // the replica is lagging and may not have the missing messages yet
		l.checkLater(c)
	case isEmptied && a.UpTo > c.chain.through:
		l.proveEmpty(c, a, breaks)
	case a.Seq == known || isEmptied: // the last message still exists, so no later one has been removed
		l.markVerified(c, a.UpTo, breaks)
	}
}

// markVerified records that the channel has had no further message up to a sequence number.
func (l *tracker) markVerified(c *channel, through, breaks uint64) {
	l.advanceThrough(c, through)
	c.verifiedAt, c.breaksAtVerify = l.now, max(c.breaksAtVerify, breaks)
}

// advanceThrough raises chain.through to a sequence number that some replica has reached.
func (l *tracker) advanceThrough(c *channel, seq uint64) {
	if seq > c.chain.through {
		c.chain.through, c.throughAt = seq, l.reader.Now()
	}
}

// checkLater schedules a check of the channel after firstCheckDelay.
func (l *tracker) checkLater(c *channel) {
	if a := c.audit; a != nil && !c.isQueued {
		c.isQueued, a.queued = true, append(a.queued, dueCheck{c, l.now.Add(firstCheckDelay)})
	}
}

// graceFor returns how long to wait for the live copy of a message with the given timestamp. A message from before
// the last election may well have none, so the time that it has already waited counts.
func graceFor(timestamp string, leader streams.Leadership, now time.Time) time.Duration {
	stored, err := time.Parse(time.RFC3339Nano, timestamp)
	if err != nil || !leader.BeganAfter(stored) {
		return checkGrace
	}
	return min(max(checkGrace-now.Sub(stored), minCheckGrace), checkGrace)
}

// awaitTarget is called when a check finds a newer message in the stream. It waits briefly
// for that message to arrive on the live subscription.
func (l *tracker) awaitTarget(c *channel, grace time.Duration) {
	if c.awaiting {
		return
	}
	c.awaiting = true
	last := c.chain.last
	l.reader.Do(func() {
		l.reader.After(grace, func() { l.lane.Post(func() { l.repairIfOverdue(c, last) }) })
	})
}

// repairIfOverdue is called after a check has found an undelivered message in the stream.
// It starts a gap repair if no live message has arrived since that check. A repair is
// unnecessary while messages keep arriving, because their sequence numbers reveal any gap.
// A repair could even fail, because the stream may already have removed messages that are
// still in transit.
func (l *tracker) repairIfOverdue(c *channel, since uint64) {
	c.awaiting = false
	switch {
	case c.state != stateLive || c.target <= c.chain.last:
	case c.chain.last > since:
		l.awaitTarget(c, checkGrace)
	default:
		l.continueRepair(c)
	}
}

// End implements bus.HistoryHandler.
func (l *tracker) End() {
	for _, c := range l.channels {
		joins := c.joins
		c.joins = nil
		for _, ready := range joins {
			ready(nil, status.ErrStopping)
		}
	}
}
