package journal

import "time"

// timeoutLoop releases the connections whose opening was not recorded within Config.Wait.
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

// releaseDue releases the connections whose wait has timed out. It returns the time until
// the next timeout.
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
	done, w.ticket.done = w.ticket.done, nil
	return done, 0
}

// stopWaiting releases all waiting connections when the stream loses its leader, because an
// election takes several seconds. Connections are not released while the stream is waiting
// to be created, because creation is much quicker. If Config.Require is set, connections
// continue to wait, because they would otherwise have to be rejected.
func (j *Journal) stopWaiting() {
	j.mu.Lock()
	j.skipWait = !j.cfg.Require && len(j.replicas.Replicas) > 0
	j.mu.Unlock()
	wakeLoop(j.timeoutKick)
}

// dropWaiting removes the oldest waiter. The caller must hold mu.
func (j *Journal) dropWaiting() {
	j.waiting[0] = waiter{}
	j.waiting = j.waiting[1:]
}

// releaseTicket calls the callback of a connection whose opening has been recorded.
func (j *Journal) releaseTicket(t *Ticket) {
	j.mu.Lock()
	done := t.done
	t.done = nil
	j.mu.Unlock()
	if done != nil {
		done(nil)
	}
}

// releaseAll releases all connections that are still waiting when the journal closes.
func (j *Journal) releaseAll() { j.releaseDue(time.Now().Add(2 * j.cfg.Wait)) }
