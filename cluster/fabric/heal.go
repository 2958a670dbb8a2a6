package fabric

import (
	"cmp"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// heal reads what is missing from the stream, at least up to target.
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

// splice is how far the channel has to be read for what is held to follow. Only that
// counts as missed: what came since would have been delivered anyway.
func (c *channel) splice() uint64 {
	if len(c.held.list) == 0 {
		return c.wanted
	}
	first := &c.held.list[0]
	return cmp.Or(first.Prev, first.Seq)
}

// healed goes on with what heal read. While the stream cannot be read nothing
// is lost: it is tried again.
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
	case a.Short: // a replica lags far behind, as after its restart
		c.shorts++
		l.restore(c, a)
		l.later(c, healRetry, l.healOn)
	default:
		c.shorts = 0
		l.restore(c, a)
		l.resume(c)
	}
}

// healOn heals up to what is known to be missing.
func (l *live) healOn(c *channel) { l.heal(c, 0) }

// restore delivers what was missing.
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

// skipTrimmed reports a loss up to the oldest publication that the stream has left, and
// delivers the others. A client that is at one of them has then missed nothing.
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

// rebase gives up what is missing: it asks for a new position, and place then
// reports the loss.
func (l *live) rebase(c *channel) {
	c.state, c.wanted, c.shorts = stateRebase, 0, 0
	l.ask(c)
}

// rewound waits for the stream's new epoch, which brings changed.
func (l *live) rewound(c *channel) {
	c.state = stateDoubt
	c.stream.Rewound()
	l.later(c, healRetry, l.doubt)
}

// doubt has the stream looked at: it may be another one, or have lost its end.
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

// doubted goes on after the look. Another epoch was handled by changed.
func (l *live) doubted(c *channel, v history.View, err *status.Error) {
	switch {
	case err != nil:
		l.later(c, healRetry, l.doubt)
	case v.State.LastSeq < c.chain.last && c.shorts == 0:
		c.shorts++ // a leader that was frozen, and has another behind it, does not know so at once
		l.later(c, healRetry, l.doubt)
	case v.State.LastSeq < c.chain.last:
		l.rewound(c)
	default:
		// It grew again, maybe over what we know: the anchor's time shows that.
		kept := l.drop(c)
		for _, p := range kept {
			if p.Seq > c.chain.last {
				l.hold(c, p)
			}
		}
		l.healOn(c)
	}
}

// changed gives all channels of a stream a new position: it is another stream
// than it was.
func (l *live) changed(s *history.Stream) {
	epoch, created := s.Current()
	for _, c := range l.inOrder() {
		if c.stream != s || c.state == stateIdle || c.told && c.epoch == epoch {
			continue
		}
		for _, p := range l.drop(c) {
			stored, err := time.Parse(time.RFC3339Nano, p.Time)
			if err == nil && !stored.Before(created) {
				l.hold(c, p) // of the new stream
			}
		}
		c.wanted = 0
		if c.told {
			c.state = stateRebase
		}
		l.ask(c)
	}
}

// fetch answers a request at once when nothing came after it, and else has the
// stream read.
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

// noteAhead has the answer to q raise c.ahead when it leaves a client further than
// the channel is now.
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
