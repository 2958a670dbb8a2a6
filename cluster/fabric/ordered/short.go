package ordered

import (
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// A read is short if it ends before a message that the node knows of. The replica may be lagging, for any length of
// time, so only a lookup or a stream check can show that the message is gone.

// explainShortRead reports a gap if the stream has removed or lost the newest known message. Otherwise, it repeats the
// repair.
func (l *tracker) explainShortRead(c *channel) {
	request, s, wanted := c.nextRequest(), c.stream, max(c.target, c.chain.last)
	handle := func(found history.End, err *status.Error) {
		switch {
		case c.request != request:
		case err != nil, found.Epoch == c.epoch && found.Seq > 0 && found.Seq >= wanted:
			l.retryFailed(c, l.continueRepair)
		case found.Epoch != c.epoch, found.UpTo >= wanted:
			l.abandonRepair(c)
		default:
			l.askLeader(c, wanted)
		}
	}
	l.reader.Do(func() {
		l.reader.Last(s, c.storedSubject, func(found history.End, err *status.Error) {
			l.lane.Post(func() { handle(found, err) })
		})
	})
}

// askLeader is called if the lookup has not reached the wanted message either. It reports a gap if the leader has
// removed that message, or has lost a buffered one.
func (l *tracker) askLeader(c *channel, wanted uint64) {
	request, known := c.nextRequest(), slices.Clone(c.held.list)
	handle := func(v history.CheckResult, err *status.Error) {
		isLost := func(p streams.Message) bool { return v.HasLost(p.Seq, p.Time) }
		switch {
		case c.request != request:
		case err != nil:
			l.retryFailed(c, l.continueRepair)
		case v.State.FirstSeq > wanted, slices.ContainsFunc(known, isLost):
			l.abandonRepair(c)
		case c.isLostBy(v):
			l.reportLoss(c)
		default:
			if c.target > v.State.LastSeq { // the leader has yet to republish the message, and a check finds it again
				c.target, c.recheck = 0, true
			}
			l.retryFailed(c, l.continueRepair)
		}
	}
	c.stream.AfterCheck(func(v history.CheckResult, err *status.Error) { l.lane.Post(func() { handle(v, err) }) })
}

// abandonRepair reports a gap. It discards the buffered messages, which would start the same repair again.
func (l *tracker) abandonRepair(c *channel) {
	l.forgetBuffered(c)
	l.skipGap(c)
}
