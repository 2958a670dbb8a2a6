package ordered

import (
	"cmp"
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// farBehind is the number of other messages from which a channel's last message is unlikely to be in memory.
const farBehind = 256

// fetchMissing starts a gap repair by reading the missing messages from the stream, at
// least up to the sequence number target.
func (l *tracker) fetchMissing(c *channel, target uint64) {
	isVerified := c.state == stateLive && c.breaksAtVerify == l.lane.Link.Breaks.Load()
	c.target = max(c.target, target)
	isFar := c.chain.last > 0 && c.chain.through-c.chain.last >= farBehind && c.splicePoint() > c.chain.through
	skipsLast := isVerified && isFar && l.reader.IsEmbedded()
	c.state = stateRepairing
	l.count.Repairs.Add(1)
	request := c.nextRequest()
	since, sinceTime := c.chain.resumePoint()
	if skipsLast {
		since, sinceTime = c.chain.through, ""
	}
	isReached := c.stream.End() >= c.chain.through // a proof fails while the leader is behind the position
	q := &history.FetchRequest{
		Stream: c.stream, Subject: c.storedSubject, Channel: c.name, Epoch: c.epoch,
		Since: since, SinceTime: sinceTime, Through: c.chain.through, Target: c.target, Splice: c.splicePoint(),
		EmptyAt: c.chain.emptyUpTo, First: c.chain.first,
		Done: func(a history.FetchResult) {
			l.lane.Post(func() {
				switch {
				case c.request != request:
				case !isReached && a.Err == nil && !a.Recovered && !a.Rewound:
					l.awaitLeader(c)
				case skipsLast && a.Err == nil && !a.Recovered:
					l.continueRepair(c) // the last message may provide the proof
				default:
					l.handleMissing(c, a)
				}
			})
		},
	}
	l.reader.Do(func() { l.reader.Fetch(q) })
}

// awaitLeader repeats a repair whose proof may have failed only because the stream's leader was lagging.
func (l *tracker) awaitLeader(c *channel) {
	if c.stream.End() >= c.chain.through {
		l.continueRepair(c)
		return
	}
	l.verifyLater(c)
}

// splicePoint returns the sequence number at which a gap repair can stop reading and switch
// to the buffered messages. Only the messages up to that point were missed, because all
// later messages arrived on the live subscription.
func (c *channel) splicePoint() uint64 {
	if len(c.held.list) == 0 {
		return c.target
	}
	first := &c.held.list[0]
	return cmp.Or(first.Prev, first.Seq)
}

// handleMissing processes the result of fetchMissing. If the read failed, handleMissing
// retries it instead of reporting the messages as lost.
func (l *tracker) handleMissing(c *channel, a history.FetchResult) {
	staysShort := a.Short && c.shortReads == maxShortReads
	switch {
	case a.Err != nil:
		l.retryFailed(c, l.continueRepair)
	case a.Rewound:
		l.reportLoss(c)
	case a.Trimmed && !a.Short && len(a.Pubs) > 0 && a.Pubs[0].Seq <= c.clientSeq:
		l.skipTrimmed(c, a)
	case staysShort, a.Short && !a.Recovered:
		l.explainShortRead(c)
	case !a.Recovered:
		l.skipGap(c)
	case a.Short: // the replica lags far behind, for example after a restart
		c.shortReads++
		l.deliverMissing(c, a)
		l.retryAfter(c, repairRetry, l.continueRepair)
	default:
		c.shortReads = 0
		l.deliverMissing(c, a)
		l.advanceThrough(c, c.chain.emptyUpTo)
		l.resumeDelivery(c)
	}
}

// continueRepair continues a gap repair by reading all messages that are known to be
// missing.
func (l *tracker) continueRepair(c *channel) { l.fetchMissing(c, 0) }

// deliverMissing delivers the messages that a gap repair has read.
func (l *tracker) deliverMissing(c *channel, a history.FetchResult) {
	for i := range a.Messages {
		if p := &a.Messages[i]; p.Seq > c.chain.last {
			l.count.Repaired.Add(1)
			l.deliver(c, p)
		}
	}
}

// skipTrimmed handles a gap whose first messages have been removed from the stream. It
// reports all publications up to and including the oldest remaining one as lost. It then
// delivers the later publications, so a client whose position is among those publications
// does not see a gap.
func (l *tracker) skipTrimmed(c *channel, a history.FetchResult) {
	oldest := history.End{Epoch: c.epoch, Seq: a.Messages[0].Seq, Time: a.Messages[0].Time}
	c.shortReads = 0
	l.resetChain(c, oldest)
	l.deliverMissing(c, a)
	l.resumeDelivery(c)
}

// skipGap gives up on the missing messages and requests a new position. startAt then
// reports those messages as lost.
func (l *tracker) skipGap(c *channel) {
	c.state, c.target, c.shortReads = stateSkipping, 0, 0
	l.requestPosition(c)
}

// reportLoss is called with evidence that the stream has lost messages. The channel then waits
// for the stream's new epoch, which triggers handleEpochChange.
func (l *tracker) reportLoss(c *channel) {
	c.stream.ReportLoss(c.epoch)
	l.verifyLater(c)
}

// verifyLater pauses the channel, and calls verifyStream after repairRetry.
func (l *tracker) verifyLater(c *channel) {
	c.state = stateVerifying
	l.retryAfter(c, repairRetry, l.verifyStream)
}

// verifyStream pauses the channel and requests a check of its stream. The stream may have
// been recreated or may have lost its latest messages.
func (l *tracker) verifyStream(c *channel) {
	c.state = stateVerifying
	request := c.nextRequest()
	c.stream.AfterCheck(func(v history.CheckResult, err *status.Error) {
		l.lane.Post(func() {
			if c.request == request {
				l.handleVerification(c, v, err)
			}
		})
	})
}

// handleVerification processes the result of verifyStream. If the epoch has changed,
// handleEpochChange is called instead.
func (l *tracker) handleVerification(c *channel, v history.CheckResult, err *status.Error) {
	switch {
	case err == nil && c.isLostBy(v):
		l.reportLoss(c)
	case err != nil, v.State.LastSeq < c.position().GetSeq():
		l.verifyLater(c) // the position may come from a follower that is ahead of its leader
	default:
		// The stream may have been rewound and then grown past this node's position. The
		// repair detects this by comparing the timestamp of the last known message.
		kept := l.takeBuffered(c)
		for _, p := range kept {
			if p.Seq > c.chain.last {
				l.bufferMessage(c, p)
			}
		}
		l.continueRepair(c)
	}
}

// isLostBy reports whether a check shows that the stream has lost a part of the channel's chain.
func (c *channel) isLostBy(v history.CheckResult) bool {
	isReused := func(p streams.Message) bool { return c.chain.isReusedBy(&p) }
	return v.HasLost(c.chain.last, c.chain.lastTime) ||
		c.chain.through > c.chain.last && v.HasLostUpTo(c.chain.through, c.throughAt) ||
		v.State.LastSeq < c.chain.last && slices.ContainsFunc(c.held.list, isReused)
}

// handleEpochChange is called when the epoch of a stream changes. It requests a new
// position for every channel in that stream.
func (l *tracker) handleEpochChange(s *history.Stream) {
	a := l.auditOf[s]
	if a == nil {
		return
	}
	epoch, _ := s.Current()
	for _, c := range a.channels {
		isCurrent := c.hasPosition && c.epoch == epoch
		if c.state == stateIdle || isCurrent {
			continue
		}
		l.forgetBuffered(c)
		if c.hasPosition {
			c.state = stateSkipping
		}
		l.requestPosition(c)
	}
}

// fetch completes a request immediately if the channel does not contain any messages after
// the requested position. Otherwise it passes the request to the stream reader.
func (l *tracker) fetch(subject string, q *history.FetchRequest) {
	c, read := l.channels[subject], l.reader.Fetch
	if c != nil && c.hasPosition && c.epoch == q.Epoch {
		if c.state == stateLive && c.chain.isEnd(q.Since) {
			q.Done(history.FetchResult{Recovered: true})
			return
		}
		if c.state == stateLive && c.chain.last == 0 && q.Since <= c.chain.through {
			read = l.reader.FetchEmpty
		}
		q.Target, q.EmptyAt, q.First = c.chain.last, c.chain.emptyUpTo, c.chain.first
		if c.chain.last == 0 {
			q.EmptyAt = max(q.EmptyAt, c.chain.through)
		}
		if q.Since == c.chain.last {
			q.SinceTime = c.chain.lastTime
		}
		l.trackClientPosition(c, q)
		if q.Since > c.position().GetSeq() {
			q.AllowAhead()
		}
	}
	if !l.reader.Do(func() { read(q) }) {
		q.Done(history.FetchResult{Err: status.ErrStopping})
	}
}

// trackClientPosition wraps the q.Done callback. If recovery takes the client past this
// node's position, the wrapper records the client's position in c.clientSeq.
func (l *tracker) trackClientPosition(c *channel, q *history.FetchRequest) {
	done, known := q.Done, c.chain.last
	q.Done = func(a history.FetchResult) {
		reached := q.Since
		if n := len(a.Pubs); n > 0 {
			reached = a.Pubs[n-1].Seq
		}
		if a.Recovered && reached > known {
			l.lane.Post(func() { c.clientSeq = max(c.clientSeq, reached) })
		}
		done(a)
	}
}
