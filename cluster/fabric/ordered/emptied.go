package ordered

import (
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/backoff"
)

// A channel without messages may have had some that the stream has removed since. Its position therefore advances
// only with history.Stream.ProveUndropped, or else with the proof of a repair.

// firstTries is how often proveFirst asks a table of ends, which may not have reached the live message yet.
const firstTries = 4

var firstBackoff = backoff.Policy{First: 2 * time.Millisecond, Max: 50 * time.Millisecond}

// proveUndropped calls then with the result for the channel's position, unless the channel has moved on.
func (l *tracker) proveUndropped(c *channel, found history.End, then func(proven bool, err *status.Error)) {
	request, state, before := c.request, c.state, c.chain
	c.stream.ProveUndropped(found, before.through, c.isFresh(l.reader.Now()), func(proven bool, err *status.Error) {
		if found.First > 0 { // the result is immediate, and most checks have one
			then(proven, err)
			return
		}
		l.lane.Post(func() {
			if c.request == request && c.state == state && c.chain.last == before.last {
				then(proven, err)
			}
		})
	})
}

// proveEmpty advances a live channel in which a check has found no message.
func (l *tracker) proveEmpty(c *channel, found history.End, breaks uint64) {
	c.isInDoubt = true
	l.proveUndropped(c, found, func(proven bool, err *status.Error) {
		c.isInDoubt = err != nil
		switch {
		case err != nil:
			l.checkLater(c)
		case proven:
			l.markVerified(c, found.UpTo, breaks)
		default:
			c.chain.emptyUpTo, c.chain.first = found.UpTo, max(c.chain.first, found.First)
			l.continueRepair(c)
		}
	})
}

// proveFirst delivers the buffered message with the given sequence number if the channel has had no earlier one.
func (l *tracker) proveFirst(c *channel, seq uint64, attempt int) {
	c.state = stateComparing
	request, s := c.nextRequest(), c.stream
	finish := func(proven bool, _ *status.Error) {
		if !proven {
			l.fetchMissing(c, seq)
			return
		}
		l.advanceThrough(c, seq-1)
		l.resumeDelivery(c)
	}
	if !l.reader.IsEmbedded() {
		l.proveUndropped(c, history.End{}, finish)
		return
	}
	handle := func(found history.End, err *status.Error) {
		isBehind := found.UpTo+1 < seq
		switch {
		case c.request != request:
		case err == nil && isBehind && attempt+1 < firstTries:
			l.retryAfter(c, firstBackoff.Delay(attempt), func(c *channel) { l.proveFirst(c, seq, attempt+1) })
		case err != nil, isBehind, found.Epoch != c.epoch, found.Seq > 0 && found.Seq < seq:
			finish(false, err)
		default:
			l.proveUndropped(c, found, finish)
		}
	}
	l.reader.Do(func() {
		l.reader.Last(s, c.storedSubject, func(found history.End, err *status.Error) {
			l.lane.Post(func() { handle(found, err) })
		})
	})
}
