package journal

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// timeoutLoop ends the wait of each new connection whose open record was not written within
// Config.Wait.
func (j *Journal) timeoutLoop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-j.ctx.Done():
			return
		case <-j.timeoutKick:
		case <-timer.C:
		}
		timer.Reset(j.releaseDue(time.Now()))
	}
}

// releaseDue calls the callbacks of the connections that have timed out waiting for their
// records to be written. It returns the time until the next timeout.
func (j *Journal) releaseDue(now time.Time) time.Duration {
	for {
		done, next := j.takeDue(now)
		if done == nil {
			return next
		}
		j.count.late.Add(1)
		done(j.errorIfRequired(errJournalWait))
	}
}

// takeDue returns the callback of the oldest waiting connection if its wait is over.
// Otherwise it returns the remaining wait time.
func (j *Journal) takeDue(now time.Time) (done func(error), next time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for len(j.waiting) > 0 && j.waiting[0].ticket.done == nil {
		j.dropWaiting()
	}
	if len(j.waiting) == 0 {
		j.waiting = nil // release the backing array
		return nil, time.Hour
	}
	w := j.waiting[0]
	if wait := w.due.Sub(now); wait > 0 && !j.skipWait {
		return nil, wait
	}
	j.skipWait = !j.cfg.Require
	j.dropWaiting()
	if w.ticket.segment == nil { // otherwise the record is being written
		noteWait(w.record)
	}
	done, w.ticket.done = w.ticket.done, nil
	return done, 0
}

// noteWait adds to the open record of a resumed session how long its client has waited for the journal so far.
func noteWait(r *clusterv1.JournalRecord) {
	if r.GetResumed() {
		r.WaitedMs = max(time.Now().UnixMilli()-r.GetTimeMs(), 0)
	}
}

// stopWaiting is called when the stream loses its leader. It lets all waiting connections
// proceed, because an election takes several seconds. Connections do keep waiting while the
// stream is being created, because creation is much quicker. They also keep waiting if
// Config.Require is set, because they would otherwise have to be rejected.
func (j *Journal) stopWaiting() {
	j.mu.Lock()
	j.skipWait = !j.cfg.Require && len(j.replicas.Replicas) > 0
	j.mu.Unlock()
	wakeup.Send(j.timeoutKick)
}

// dropWaiting removes the oldest entry from the list of waiting connections. The caller
// must hold mu.
func (j *Journal) dropWaiting() {
	j.waiting[0] = waiter{}
	j.waiting = j.waiting[1:]
}

// releaseTicket calls a connection's callback after its open record has been written.
func (j *Journal) releaseTicket(t *Ticket) {
	j.mu.Lock()
	done := t.done
	t.done = nil
	j.mu.Unlock()
	if done != nil {
		done(nil)
	}
}

// releaseAll ends the wait of all remaining connections when the journal closes.
func (j *Journal) releaseAll() { j.releaseDue(time.Now().Add(2 * j.cfg.Wait)) }
