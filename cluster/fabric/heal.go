package fabric

import (
	"cmp"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// fetchMissing starts a gap repair by reading the missing messages from the stream, at
// least up to target.
func (l *live) heal(c *channel, target uint64) {
	c.state = stateHealing
	c.wanted = max(c.wanted, target)
	l.count.heals.Add(1)
	request := c.next()
	since, sinceTime := c.chain.anchor()
	q := &history.FetchRequest{
		Stream: c.stream, Subject: c.stored, Channel: c.name, Epoch: c.epoch,
		Since: since, SinceTime: sinceTime, Through: c.chain.through, Target: c.wanted, Splice: c.splice(),
		Done: func(a history.FetchAnswer) {
			l.lane.Post(func() {
				if c.request == request {
					l.healed(c, a)
				}
			})
		},
	}
	l.reader.Do(func() { l.reader.Fetch(q) })
}

// splicePoint returns the sequence number up to which the stream must be read to connect
// with the buffered messages. Only the messages up to that point count as missed, because
// the later ones have arrived live.
func (c *channel) splice() uint64 {
	if len(c.held.list) == 0 {
		return c.wanted
	}
	first := &c.held.list[0]
	return cmp.Or(first.Prev, first.Seq)
}

// handleMissing processes the result of fetchMissing. A failed read is retried and does not
// count as a loss.
func (l *live) healed(c *channel, a history.FetchAnswer) {
	switch {
	case a.Err != nil:
		l.later(c, healRetry, l.healOn)
	case a.Rewound:
		l.rewound(c)
	case a.Trimmed && !a.Short && len(a.Pubs) > 0 && a.Pubs[0].Seq <= c.ahead:
		l.skipTrimmed(c, a)
	case !a.Recovered || a.Short && c.shorts == healShort:
		l.rebase(c)
	case a.Short: // the replica lags far behind, for example after a restart
		c.shorts++
		l.restore(c, a)
		l.later(c, healRetry, l.healOn)
	default:
		c.shorts = 0
		l.restore(c, a)
		l.resume(c)
	}
}

// continueRepair reads all messages that are known to be missing.
func (l *live) healOn(c *channel) { l.heal(c, 0) }

// deliverMissing delivers the messages that a gap repair has read.
func (l *live) restore(c *channel, a history.FetchAnswer) {
	for i, p := range a.Pubs {
		if p.Seq <= c.chain.last {
			continue
		}
		time := ""
		if i == len(a.Pubs)-1 {
			time = a.LastTime
		}
		l.count.healed.Add(1)
		l.deliver(c, &streams.Message{Seq: p.Seq, Time: time, From: p.Sender, Tags: p.Tags, Data: p.Data})
	}
}

// skipTrimmed reports a loss up to and including the oldest publication that remains in the
// stream, and delivers the rest. A client whose position is at one of these publications
// therefore sees no gap.
func (l *live) skipTrimmed(c *channel, a history.FetchAnswer) {
	oldest := history.End{Epoch: c.epoch, Seq: a.Pubs[0].Seq}
	if len(a.Pubs) == 1 {
		oldest.Time = a.LastTime
	}
	c.shorts = 0
	l.restart(c, oldest)
	l.restore(c, a)
	l.resume(c)
}

// skipGap gives up on the missing messages and requests a new position. startAt then
// reports the loss.
func (l *live) rebase(c *channel) {
	c.state, c.wanted, c.shorts = stateRebase, 0, 0
	l.ask(c)
}

// handleRewind reports that the stream has reused sequence numbers. The channel then waits
// for the stream's new epoch, which triggers handleEpochChange.
func (l *live) rewound(c *channel) {
	c.state = stateDoubt
	c.stream.Rewound()
	l.later(c, healRetry, l.doubt)
}

// verifyStream pauses the channel and requests a check of its stream, which may have been
// recreated or may have lost its latest messages.
func (l *live) doubt(c *channel) {
	c.state = stateDoubt
	request := c.next()
	c.stream.Ask(func(v history.View, err *status.Error) {
		l.lane.Post(func() {
			if c.request == request {
				l.doubted(c, v, err)
			}
		})
	})
}

// handleVerification processes the result of verifyStream. If the epoch has changed,
// handleEpochChange is called instead.
func (l *live) doubted(c *channel, v history.View, err *status.Error) {
	switch {
	case err != nil:
		l.later(c, healRetry, l.doubt)
	case v.State.LastSeq < c.chain.last && c.shorts == 0:
		c.shorts++ // try once more, because a paused leader may not know that it was replaced
		l.later(c, healRetry, l.doubt)
	case v.State.LastSeq < c.chain.last:
		l.rewound(c)
	default:
		// The stream may have been rewound and then grown past the chain. The repair
		// detects this by comparing the anchor's timestamp.
		kept := l.drop(c)
		for _, p := range kept {
			if p.Seq > c.chain.last {
				l.hold(c, p)
			}
		}
		l.healOn(c)
	}
}

// handleEpochChange requests a new position for every channel of a stream whose epoch has
// changed.
func (l *live) changed(s *history.Stream) {
	epoch, created := s.Current()
	for _, c := range l.inOrder() {
		if c.stream != s || c.state == stateIdle || c.told && c.epoch == epoch {
			continue
		}
		for _, p := range l.drop(c) {
			stored, err := time.Parse(time.RFC3339Nano, p.Time)
			if err == nil && !stored.Before(created) {
				l.hold(c, p) // belongs to the new stream
			}
		}
		c.wanted = 0
		if c.told {
			c.state = stateRebase
		}
		l.ask(c)
	}
}

// fetch completes a request immediately if the channel has no messages after the requested
// position. Otherwise it passes the request to the stream reader.
func (l *live) fetch(subject string, q *history.FetchRequest) {
	c := l.channels[subject]
	if c != nil && c.told && c.epoch == q.Epoch {
		if c.state == stateLive && c.chain.isEnd(q.Since) {
			q.Done(history.FetchAnswer{Recovered: true})
			return
		}
		q.Target = c.chain.last
		if q.Since == c.chain.last {
			q.SinceTime = c.chain.lastTime
		}
		l.noteAhead(c, q)
		if q.Since > c.position().GetSeq() {
			q.Excuse()
		}
	}
	if !l.reader.Do(func() { l.reader.Fetch(q) }) {
		q.Done(history.FetchAnswer{Err: status.ErrStopping})
	}
}

// trackClientPosition wraps q.Done so that it updates c.clientSeq if the client is
// recovered to a position ahead of this node.
func (l *live) noteAhead(c *channel, q *history.FetchRequest) {
	done, known := q.Done, c.chain.last
	q.Done = func(a history.FetchAnswer) {
		reached := q.Since
		if n := len(a.Pubs); n > 0 {
			reached = a.Pubs[n-1].Seq
		}
		if a.Recovered && reached > known {
			l.lane.Post(func() { c.ahead = max(c.ahead, reached) })
		}
		done(a)
	}
}
