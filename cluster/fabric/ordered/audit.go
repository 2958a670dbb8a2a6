package ordered

import (
	"slices"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// See "Audits" in ../history/DESIGN.md.

const (
	digestInterval    = 10 * time.Second // between two audits that read a digest
	idleCheckInterval = 30 * time.Second // between two audits that check each idle channel
	// defaultDigestThreshold is the number of channels from which an audit reads a digest. A digest grows
	// with the stream's traffic, whereas one request checks up to 1000 channels.
	defaultDigestThreshold = 256
	// An audit visits all of its channels, so it replaces first checks only if they concern at least
	// 1/auditShare of them. A long burst of subscriptions would otherwise take quadratic time.
	auditShare = 4
	// A node that needs slowVisit to visit the channels lacks CPU time, and its many failures each ask for an urgent
	// audit. The next audit then waits restFactor times as long as the visit took, but at most digestInterval.
	slowVisit, restFactor = 100 * time.Millisecond, 20
)

// An audit finds the channels of one stream on one lane that have missed their last message.
// It is owned by dispatchLoop.
type audit struct {
	tracker  *tracker
	stream   *history.Stream
	channels []*channel // see channel.place
	queued   []dueCheck // first checks and repeated checks, oldest first

	cursor   history.Cursor     // the end of the last digest
	leader   streams.Leadership // the stream's leader at the last tick
	due      time.Time
	repeatAt time.Time // when an urgent audit is repeated; zero if it is not
	endedAt  time.Time // when all channels were last compared or sent to their checks
	restEnd  time.Time // see slowVisit
	retry    time.Duration
	isBusy   bool
	isUrgent bool // the next run must cover the channels that have been verified recently too
}

// A dueCheck schedules a comparison of a channel with its stream.
type dueCheck struct {
	channel *channel
	due     time.Time
}

// joinAudit adds a channel to the audit of its stream.
func (l *tracker) joinAudit(c *channel) {
	a := l.auditOf[c.stream]
	if a == nil {
		a = &audit{tracker: l, stream: c.stream, leader: c.stream.Leadership(), endedAt: l.now}
		a.due = l.now.Add(idleCheckInterval)
		l.auditOf[c.stream], l.audits = a, append(l.audits, a)
	}
	c.audit, c.place, a.channels = a, len(a.channels), append(a.channels, c)
	if len(a.channels) == l.digestThreshold && a.cursor == (history.Cursor{}) {
		a.due = l.now // the first digest makes the lane check every channel, so it is read while there are few
	}
}

func (c *channel) leaveAudit() {
	a := c.audit
	last := len(a.channels) - 1
	moved := a.channels[last]
	a.channels[c.place], moved.place = moved, c.place
	a.channels = slices.Delete(a.channels, last, last+1)
	c.audit, c.isQueued = nil, false
}

// tick runs the checks and audits that are due.
func (l *tracker) tick(now time.Time) {
	l.now = now
	l.audits = slices.DeleteFunc(l.audits, func(a *audit) bool {
		if len(a.channels) == 0 {
			delete(l.auditOf, a.stream)
		}
		return len(a.channels) == 0
	})
	for _, a := range l.audits {
		a.tick(now)
	}
}

func (a *audit) tick(now time.Time) {
	if !a.repeatAt.IsZero() && !a.repeatAt.After(now) {
		a.repeatAt = time.Time{}
		a.makeUrgent()
	}
	if leader := a.stream.Leadership(); leader != a.leader {
		a.leader = leader
		a.makeUrgent()
	}
	a.runQueued(now)
	a.runIfDue()
}

// CheckAll implements bus.HistoryHandler.
func (l *tracker) CheckAll() {
	for _, a := range l.audits {
		a.suspectLoss()
	}
}

// suspectLoss starts an urgent audit. It repeats the audit shortly afterward, because the subscriptions may not
// have reached all servers yet. A full lane reports each channel that drops messages, so further calls rely on
// that repetition.
func (a *audit) suspectLoss() {
	if a.repeatAt.IsZero() {
		a.isUrgent, a.due = true, a.tracker.now
		a.runIfDue()
	}
	a.repeatAt = a.tracker.now.Add(firstCheckDelay)
}

// handleElection is like suspectLoss, but does not rely on an earlier audit, which cannot have seen what the election
// has committed. It also ends the pause after an audit that has failed because there was no leader.
func (a *audit) handleElection() {
	a.repeatAt, a.retry = time.Time{}, 0
	a.suspectLoss()
}

// makeUrgent schedules an urgent audit, without shortening the pause after a failed one.
func (a *audit) makeUrgent() {
	a.isUrgent = true
	if a.retry == 0 {
		a.due = a.tracker.now
	}
}

// runQueued starts the checks that are due, or leaves them to an audit if there are many.
func (a *audit) runQueued(now time.Time) {
	n := 0
	for n < len(a.queued) && !a.queued[n].due.After(now) {
		n++
	}
	isBurst := a.isWorthAnAudit(n)
	for _, q := range a.queued[:n] {
		if c := q.channel; c.audit == a {
			c.isQueued = false
			if !isBurst {
				a.tracker.checkChannel(c)
			}
		}
	}
	a.queued = append([]dueCheck(nil), a.queued[n:]...)
	if isBurst {
		a.makeUrgent()
	}
}

func (a *audit) isWorthAnAudit(checks int) bool {
	return checks >= max(a.tracker.digestThreshold, len(a.channels)/auditShare)
}

// An auditRun describes the lane at the start of an audit.
type auditRun struct {
	startedAt time.Time
	breaks    uint64 // the NATS connection's disconnect count
	isUrgent  bool
}

func (a *audit) runIfDue() {
	l := a.tracker
	if a.isBusy || a.due.After(l.now) || a.restEnd.After(l.now) || l.isUnchecked || a.stream.Refusal() != nil {
		return
	}
	run, from := auditRun{l.now, l.lane.Link.Breaks.Load(), a.isUrgent}, a.cursor
	done := func(d *history.Digest, err *status.Error) { l.lane.Post(func() { a.finish(run, d, err) }) }
	a.isUrgent, a.due = false, l.now.Add(idleCheckInterval)
	switch {
	case len(a.channels) >= l.digestThreshold:
		a.isBusy = l.reader.Do(func() { l.reader.ReadDigest(a.stream, from, done) })
	case run.isUrgent:
		// The leader's last sequence number lets the checks recognize a lagging replica.
		a.isBusy = true
		a.stream.AfterCheck(func(_ history.CheckResult, err *status.Error) { done(new(history.Digest), err) })
	default:
		a.cursor, a.retry = history.Cursor{}, 0
		a.checkIdle()
	}
}

func (a *audit) finish(run auditRun, d *history.Digest, err *status.Error) {
	now := a.tracker.now
	a.isBusy = false
	if err != nil {
		// The stream check has its own backoff, so only a timeout needs a longer pause.
		if err != status.ErrReadTimeout {
			a.retry = 0
		} else if now.Sub(a.endedAt) >= idleCheckInterval {
			a.checkIdle()
		}
		a.retry = readBackoff.Next(a.retry)
		a.isUrgent, a.due = a.isUrgent || run.isUrgent, now.Add(a.retry)
		return
	}
	a.cursor, a.endedAt, a.retry = d.To, now, 0
	began := time.Now()
	a.apply(run, d)
	a.rest(time.Since(began))
	switch {
	case a.isUrgent:
		a.due = now
		a.runIfDue()
	case d.IsComplete:
		a.due = run.startedAt.Add(digestInterval)
	}
}

// rest postpones the next audit if the visit of the channels took long.
func (a *audit) rest(took time.Duration) {
	if took >= slowVisit {
		a.restEnd = a.tracker.now.Add(min(restFactor*took, digestInterval))
	}
}

// checkIdle skips the channels that have had a message recently, because it would have revealed any gap.
func (a *audit) checkIdle() {
	l := a.tracker
	a.endedAt = l.now
	for _, c := range a.channels {
		if !c.checking && l.now.Sub(c.verifiedAt) >= idleCheckInterval/2 {
			l.checkChannel(c)
		}
	}
}

// apply advances the channels that have missed nothing according to the digest, and checks the others.
func (a *audit) apply(run auditRun, d *history.Digest) {
	newest := a.findNewest(d)
	for _, c := range a.channels {
		if run.isUrgent {
			c.retryNow()
		}
		isCovered := d.IsComplete && c.state == stateLive && c.epoch == d.To.Epoch && c.chain.through >= d.From.Seq
		agrees := isCovered && d.Agrees(newest[c.digestKey()], c.chain.last, c.chain.lastTime)
		if isCovered && !c.isInDoubt && (agrees || c.chain.last <= d.From.Seq) {
			c.breaksAtVerify = max(c.breaksAtVerify, run.breaks) // the number of its last message has not been reused
		}
		switch {
		case c.state == stateStarting: // its first check follows
		case isCovered && c.chain.last > d.To.Seq && !c.verifiedAt.Before(run.startedAt):
		case agrees && !c.isInDoubt:
			a.tracker.advanceThrough(c, d.To.Seq)
			if run.startedAt.After(c.verifiedAt) {
				c.verifiedAt = run.startedAt
			}
		case c.checking && (agrees || !run.isUrgent):
		default:
			a.tracker.checkChannel(c)
		}
	}
}

// findNewest returns the last change of each channel that has one. The result is no larger than the digest or the audit.
func (a *audit) findNewest(d *history.Digest) map[history.DigestKey]ends.Change {
	if !d.IsComplete || d.To.Seq == d.From.Seq {
		return nil
	}
	if d.Len() <= len(a.channels) {
		return d.AllNewest()
	}
	newest := make(map[history.DigestKey]ends.Change, len(a.channels))
	for _, c := range a.channels {
		newest[c.digestKey()] = ends.Change{}
	}
	d.FindNewest(newest)
	return newest
}

func (c *channel) digestKey() history.DigestKey {
	if c.key == 0 {
		c.key = history.DigestKeyOf(c.storedSubject)
	}
	return c.key
}
