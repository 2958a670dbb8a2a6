package writes

import (
	"cmp"
	"errors"
	"time"

	"hawser/cluster/fabric/status"
)

// A queue holds the pending writes of one stream. It is guarded by repeater.mu.
//
// Invariant: a write is sent only if each earlier write is finished, or has a recent attempt on the same connection
// that is not known to be lost.
type queue struct {
	// Immutable.
	repeater *repeater
	stream   destination

	writes    []*write // oldest first; the first is not finished
	sent      int      // the number of leading writes that are in flight or finished
	dials     uint64   // identifies the connection that carries them
	isBroken  bool     // one of them is lost, or the oldest is being probed
	hasFailed bool     // see rule 6

	ackedAt time.Time // when the stream last acknowledged a write
	watch   leaderWatch

	calls     []func() // attempts and results that must be passed on in this order, without the lock
	spare     []func() // empty; its array is reused for calls
	isCalling bool     // a goroutine is making those calls
	timer     *time.Timer
}

func (q *queue) add(w *write) {
	q.writes = append(q.writes, w)
	q.repeater.writes++
	q.repeater.bytes += len(w.out.Data)
}

// runAndUnlock sends what the rules allow, and makes the calls that are due. The caller must hold repeater.mu.
func (q *queue) runAndUnlock() {
	r := q.repeater
	defer r.mu.Unlock()
	q.sendWaiting(time.Now())
	if q.timer == nil && !r.isClosed {
		q.timer = time.AfterFunc(checkInterval, q.check)
	}
	if q.isCalling {
		return
	}
	q.isCalling = true
	for len(q.calls) > 0 {
		calls := q.calls
		q.calls, q.spare = q.spare, nil
		r.mu.Unlock()
		for _, call := range calls {
			call()
		}
		clear(calls)
		r.mu.Lock()
		q.spare = calls[:0]
	}
	q.isCalling = false
}

func (q *queue) isStalled(now time.Time) bool {
	if q.sent <= 0 {
		return false
	}
	return q.isBroken || q.dials != q.repeater.cfg.Dials() || now.Sub(q.writes[0].sentAt) >= stallAfter
}

// sendWaiting sends the writes that are not in flight, unless the stream is stalled.
func (q *queue) sendWaiting(now time.Time) {
	for q.sent < len(q.writes) && !q.isStalled(now) {
		w := q.writes[q.sent]
		if q.sent == 0 {
			q.dials, q.isBroken = q.repeater.cfg.Dials(), false
		}
		q.sent++
		switch {
		case w.isFinished:
		case w.isOvertaken:
			q.finish(w, nil, w.failure(status.ErrAckUnknown))
		default:
			q.attempt(w, false, now)
		}
	}
}

func (q *queue) attempt(w *write, isProbe bool, now time.Time) {
	if w.attempts > 0 {
		q.repeater.Repeated.Add(1)
	}
	w.beginAttempt(q.dials, now)
	number, dials, needsReceipt := w.attempts, q.dials, w.isInTransit
	q.calls = append(q.calls, func() {
		o := w.out
		o.Dials, o.IsDelayed = dials, outlastMaxWait
		if needsReceipt {
			o.Received = func(error) {
				q.repeater.mu.Lock()
				defer q.repeater.mu.Unlock()
				w.endTransit(number, time.Now())
			}
		}
		q.repeater.cfg.Send(o, func(ack []byte, err error) {
			q.repeater.mu.Lock()
			q.handleResult(w, number, isProbe, ack, err)
			q.runAndUnlock()
		})
	})
}

// outlastMaxWait doubles ackTimeout. An attempt that timed out before maxWait could no longer receive its
// acknowledgement, so a write that is only slow would have to be sent again.
func outlastMaxWait() bool { return true }

// handleResult handles the outcome of the attempt with the given number.
func (q *queue) handleResult(w *write, number int, isProbe bool, ack []byte, err error) {
	if w.isFinished {
		return
	}
	if err != nil {
		q.handleFailure(w, number, err)
		return
	}
	if number > 1 && q.repeater.cfg.IsPending(ack) {
		return // the earlier attempt or the next probe has the result
	}
	for _, earlier := range q.writes {
		if earlier == w {
			break
		}
		earlier.isOvertaken = earlier.isOvertaken || earlier.out.Subject == w.out.Subject
	}
	q.ackedAt = time.Now()
	q.watch.reset()
	q.finish(w, ack, nil)
	if isProbe {
		q.sent = 0
	}
}

func (q *queue) handleFailure(w *write, number int, err error) {
	why, _ := errors.AsType[*status.Error](err)
	isUnknown := why == nil || why == status.ErrAckLost || why == status.ErrStopping || why.Code == status.CodeTimeout
	if !isUnknown {
		w.refusals, w.refusal = w.refusals+1, why
	}
	isTemporary := isUnknown || why == status.ErrNoStream || why == status.ErrDown
	switch {
	case !isTemporary && w.attempts == 1:
		q.finish(w, nil, why)
	case number == w.attempts:
		q.isBroken = true
		w.recordFailure(time.Now())
		q.calls = append(q.calls, q.stream.ScheduleCheck)
	}
}

// finish reports the result of a write.
func (q *queue) finish(w *write, ack []byte, why *status.Error) {
	w.isFinished = true
	q.repeater.writes--
	q.repeater.bytes -= len(w.out.Data)
	q.calls = append(q.calls, func() { w.done(ack, status.OrNil(why)) })
	for len(q.writes) > 0 && q.writes[0].isFinished {
		q.writes[0], q.writes = nil, q.writes[1:]
		q.sent = max(q.sent-1, 0)
	}
}

func (q *queue) failAll(why *status.Error) {
	for len(q.writes) > 0 {
		q.finish(q.writes[0], nil, q.writes[0].failure(why))
	}
}

// check applies the deadlines. It runs every checkInterval until the queue is empty.
func (q *queue) check() {
	r, now := q.repeater, time.Now()
	r.mu.Lock()
	if len(q.writes) == 0 && !q.isCalling {
		q.timer = nil
		if !q.hasFailed && r.queues[q.stream] == q {
			delete(r.queues, q.stream)
		}
		r.mu.Unlock()
		return
	}
	q.timer.Reset(checkInterval)
	if len(q.writes) > 0 {
		q.checkOldest(now)
	}
	q.runAndUnlock()
}

func (q *queue) checkOldest(now time.Time) {
	switch w := q.writes[0]; {
	case !now.Before(w.due):
		q.hasFailed = true
		q.failAll(cmp.Or(w.refusal, status.ErrNoStream))
	case w.isOvertaken:
		if now.Sub(w.sentAt) >= probeInterval { // its acknowledgement could still arrive
			q.finish(w, nil, w.failure(status.ErrAckUnknown))
		}
	case w.isLost(q.repeater.cfg.Dials(), now):
		w.doublings = 0
		q.probe(w, now)
	case w.isInTransit || !w.retryAt.IsZero():
	case w.silence(q.ackedAt, now) >= w.patience():
		w.doublings++
		q.probe(w, now)
	default:
		q.watchLeader(w, now)
	}
}

// probe repeats the oldest write.
func (q *queue) probe(w *write, now time.Time) {
	q.dials, q.isBroken = q.repeater.cfg.Dials(), true
	q.attempt(w, true, now)
}

// finishSingleAttempt passes on the result of a write to a stream that has failed.
func (q *queue) finishSingleAttempt(ack []byte, err error, done ackFunc) {
	if err == nil {
		q.repeater.mu.Lock()
		q.hasFailed = false
		q.runAndUnlock()
	}
	done(ack, err)
}
