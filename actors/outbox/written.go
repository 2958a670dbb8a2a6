package outbox

import "slices"

// A watcher waits until the frames that were queued before it have left the outbox.
type watcher struct {
	left int // bytes that must still be written; too high if frames have been dropped
	done func()
}

// AfterWritten arranges for done to be called once, when the frames that are now queued have been
// written or discarded. If the outbox is empty or sealed, AfterWritten returns false and done is not
// called. The function runs under the outbox's lock, so it must not block or use the outbox.
func (o *Outbox) AfterWritten(done func()) (waiting bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.sealed {
		return false
	}
	o.queue.watchers = append(o.queue.watchers, watcher{int(o.bytes), done})
	return true
}

// notifyWatchers records that n bytes have left the queue.
func (q *frameQueue) notifyWatchers(n int) {
	if len(q.watchers) == 0 {
		return
	}
	finished := 0
	for i := range q.watchers {
		w := &q.watchers[i]
		if w.left -= n; w.left <= 0 && i == finished {
			w.done()
			finished++
		}
	}
	q.watchers = slices.Delete(q.watchers, 0, finished)
}
