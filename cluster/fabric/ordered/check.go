package ordered

import (
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
)

// tick runs the channel checks that are due. It skips channels that have received a message
// recently, because the sequence numbers in that message would have revealed any gap. It also
// skips channels that a recent digest has verified.
func (l *tracker) tick(now time.Time) {
	l.now = now
	l.updateFeeds()
	if !l.recheckAt.IsZero() && !l.recheckAt.After(now) {
		l.recheckAt = time.Time{}
		l.checkAgainstLeaders()
	}
	for len(l.firstChecks) > 0 && !l.firstChecks[0].due.After(now) {
		c := l.firstChecks[0].channel
		l.firstChecks = l.firstChecks[1:]
		l.checkOrDefer(c)
		l.idleChecks = append(l.idleChecks, dueCheck{c, now.Add(idleCheckInterval)})
	}
	for len(l.idleChecks) > 0 && !l.idleChecks[0].due.After(now) {
		c := l.idleChecks[0].channel
		l.idleChecks[0] = dueCheck{}
		l.idleChecks = l.idleChecks[1:]
		if l.channels[c.subject] != c {
			continue
		}
		if now.Sub(c.verifiedAt) >= idleCheckInterval/2 {
			l.checkChannel(c)
		}
		l.idleChecks = append(l.idleChecks, dueCheck{c, now.Add(idleCheckInterval)})
	}
	l.readDigests()
}

// CheckAll implements bus.HistoryHandler. It checks all channels for missed messages
// immediately, because most such messages have reached every replica by now. It repeats the
// check shortly afterward, for two reasons: the subscriptions may not have reached all
// servers yet, and the responding replica may lag.
//
// A full lane calls CheckAll once for each channel that drops messages. With many channels, further
// calls therefore rely on the repetition.
func (l *tracker) CheckAll() {
	if l.recheckAt.IsZero() || len(l.channels) < l.digestThreshold {
		for _, c := range l.sortedChannels() {
			l.checkOrDefer(c)
		}
		l.readDigests()
	}
	l.recheckAt = l.now.Add(firstCheckDelay)
}

// checkAgainstLeaders fetches the state of each stream from its leader and then checks the
// stream's channels. The leader's last sequence number is used to recognize responses from
// lagging replicas.
func (l *tracker) checkAgainstLeaders() {
	var all []*history.Stream
	byStream := map[*history.Stream][]*channel{}
	for _, c := range l.sortedChannels() {
		if byStream[c.stream] == nil && c.stream.Refusal() == nil {
			all = append(all, c.stream)
		}
		byStream[c.stream] = append(byStream[c.stream], c)
	}
	for _, s := range all {
		s.AfterCheck(func(_ history.CheckResult, err *status.Error) {
			l.lane.Post(func() {
				if err != nil && err != status.ErrStopping {
					l.recheckAt = l.now.Add(firstCheckDelay)
					return
				}
				for _, c := range byStream[s] {
					l.checkOrDefer(c)
				}
				l.readDigests()
			})
		})
	}
}

// sortedChannels returns the channels sorted by subject, so that requests are sent in a
// deterministic order.
func (l *tracker) sortedChannels() []*channel {
	all := slices.Collect(maps.Values(l.channels))
	slices.SortFunc(all, func(a, b *channel) int { return strings.Compare(a.subject, b.subject) })
	return all
}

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
	c.checking, c.recheck, c.isCovered = true, false, true
	l.count.Checks.Add(1)
	s, known, breaks := c.stream, c.chain.last, l.lane.Link.Breaks.Load()
	asked := l.reader.Do(func() {
		l.reader.Last(s, c.storedSubject, func(a history.End, err *status.Error) {
			l.lane.Post(func() { l.handleCheck(c, known, breaks, a, err) })
		})
	})
	if !asked {
		c.checking = false
	}
}

// handleCheck processes the result of a channel check. Two parameters describe the state at
// the start of the check: "asked" is the newest known sequence number, and "breaks" is the
// link's disconnect count. Messages that arrived during the check may be missing from the
// result.
//
// A failed check is retried after a short delay, so that a missing message is detected
// before the next periodic check.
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
	known := c.chain.last
	isEmptied := a.Seq == 0 && a.UpTo >= known
	switch {
	case a.Seq > known:
		c.target = max(c.target, a.Seq)
		l.awaitTarget(c)
	case a.UpTo > 0 && a.UpTo < asked:
		l.verifyStream(c) // the stream was rewound, or the replica is lagging
	case a.Seq == known && a.Time != c.chain.lastTime, a.Seq > 0 && a.Seq < known && a.UpTo >= known:
		l.handleRewind(c) // the stream was rewound, because retention would have removed older messages first
	case a.UpTo > 0 && a.UpTo < c.stream.End():
		l.checkLater(c) // the replica is lagging and may not have the missing messages yet
	case a.Seq == known || isEmptied:
		c.chain.through = max(c.chain.through, a.UpTo)
		c.verifiedAt, c.breaksAtVerify = l.now, max(c.breaksAtVerify, breaks)
	}
}

// checkLater schedules another check of the channel after repairRetry.
func (l *tracker) checkLater(c *channel) {
	c.isCovered = false
	l.reader.Do(func() {
		l.reader.After(repairRetry, func() { l.lane.Post(func() { l.checkChannel(c) }) })
	})
}

// awaitTarget is called when a check finds a newer message in the stream. It waits briefly
// for that message to arrive on the live subscription.
func (l *tracker) awaitTarget(c *channel) {
	if c.awaiting {
		return
	}
	c.awaiting = true
	last := c.chain.last
	l.reader.Do(func() {
		l.reader.After(checkGrace, func() { l.lane.Post(func() { l.repairIfOverdue(c, last) }) })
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
		l.awaitTarget(c)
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
