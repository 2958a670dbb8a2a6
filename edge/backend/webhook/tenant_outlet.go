package webhook

import (
	"context"
	"net/http"
	"sync"
	"time"

	"hawser/edge/backend/outbound"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/fair"
	"hawser/proto/support/ticks"
)

const (
	// The outlets together hold about maxTenantEvents events. One outlet may always hold
	// minOutletEvents, however many other receivers are failing.
	maxTenantEvents = 100_000
	minOutletEvents = 64
	// outletLinger is how long an empty outlet keeps its goroutine and its connections.
	outletLinger = 5 * time.Second
)

// outlet holds the undelivered events of one tenant's receiver, with their own circuit breakers. Its
// fields are guarded by tenantSender.mu.
type outlet struct {
	id    string
	queue *queue
	wake  chan struct{} // wakes runOutlet; capacity 1, never closed
	room  chan struct{} // wakes a pass that waits for room in the queue; capacity 1, never closed
	used  time.Time     // when the queue last held an event

	// If the queue was full, the receiver is behind: its events from the given position onward
	// stay in the journal until a pass reads them again.
	behind   bool
	from     position
	scanning bool // a pass is running
}

// firstUndelivered returns the batch of the outlet's first undelivered event, if there is one.
func (o *outlet) firstUndelivered() (batch uint64, ok bool) {
	if e := o.queue.oldest(); e != nil {
		return e.at.batch, true
	}
	return o.from.batch, o.behind
}

// offer queues an event for a receiver, or leaves it in the journal. The caller must hold mu.
func (t *tenantTerm) offer(r *tenantReceiver, c candidate) {
	o := t.outlets[r.id]
	if o == nil {
		o = &outlet{id: r.id, queue: newQueue(r.Concurrency, r.Batch), wake: make(chan struct{}, 1), room: make(chan struct{}, 1)}
		t.outlets[r.id] = o
		t.workers.Go(func() { t.runOutlet(o) })
	}
	switch {
	case o.behind:
	case t.hasRoom(o, 1):
		t.push(o, r, c)
	default:
		o.behind, o.from = true, c.at
		t.log.Warn("a tenant's webhook has fallen behind; its further events wait in the session journal", "tenant", r.tenant, "webhook", r.Name)
	}
}

// hasRoom reports whether the outlet would be below its limit if it held "factor" times as many
// events. The caller must hold mu.
func (t *tenantTerm) hasRoom(o *outlet, factor int) bool {
	share := fair.Share{Num: 1, Den: 9, Min: minOutletEvents, Max: t.capacity}
	return share.Admits(factor*o.queue.len(), maxTenantEvents-t.queued, 1)
}

// push adds an event to an outlet. The caller must hold mu.
func (t *tenantTerm) push(o *outlet, r *tenantReceiver, c candidate) {
	c.applyFormat(r.Receiver, c.change)
	o.used = time.Now()
	o.queue.push(c.build(), o.used)
	t.queued++
	notify(o.wake)
}

// runOutlet delivers an outlet's events until it is idle, its receiver is removed or the term ends.
func (t *tenantTerm) runOutlet(o *outlet) {
	for {
		r := t.resetOutlet(o)
		if r == nil || !t.deliverTo(o, r) {
			return
		}
	}
}

// resetOutlet returns the outlet's current receiver and forgets the failures of earlier settings.
// If the receiver no longer exists, it removes the outlet and returns nil. No request of the outlet
// may be in flight.
func (t *tenantTerm) resetOutlet(o *outlet) *tenantReceiver {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, old := t.byID[o.id], o.queue
	if r == nil {
		delete(t.outlets, o.id)
		t.queued, t.changed = t.queued-old.len(), true
		return nil
	}
	if o.queue = newQueue(r.Concurrency, r.Batch); t.receiver.Enclose {
		o.queue.turns = make(map[channelKey]*turn)
	}
	for at, now := old.waiting.Front(), time.Now(); at != nil; at = at.Next() {
		o.queue.push(at.Value.(*event), now)
	}
	return r
}

// deliverTo sends the outlet's events to r. It returns true if it must be called again with the
// receiver's current settings.
func (t *tenantTerm) deliverTo(o *outlet, r *tenantReceiver) (changed bool) {
	transport, err := outbound.New(outbound.Config{URL: r.URL, Proxy: http.ProxyFromEnvironment, TLS: t.tls})
	if err != nil {
		t.log.Error("cannot send events to a tenant's webhook", "tenant", r.tenant, "webhook", r.Name, "err", err)
		return ticks.Sleep(t.ctx, termRetryDelay)
	}
	defer transport.Close()
	client := transport.Client()
	passCtx, endPass := context.WithCancel(t.ctx)
	requests, abort := context.WithCancel(t.requests)
	var running sync.WaitGroup
	defer func() {
		if endPass(); changed {
			abort()
		}
		running.Wait()
		abort()
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return false
		case <-o.wake:
		case <-timer.C:
		}
		t.mu.Lock()
		now := time.Now()
		if changed = t.byID[o.id] != r; changed || t.removeIfIdle(o, now) {
			t.mu.Unlock()
			return changed
		}
		t.abandonExpired(o, r, now)
		if o.behind && !o.scanning && t.hasRoom(o, 2) && (o.queue.down == nil || o.queue.len() == 0) {
			o.scanning = true
			running.Go(func() { t.catchUp(passCtx, o, r) })
		}
		timer.Reset(o.queue.startReady(now, func(q *request) { running.Go(func() { t.deliver(requests, client, o, r, q) }) }))
		t.mu.Unlock()
	}
}

// removeIfIdle removes an outlet that has been empty for outletLinger. The caller must hold mu.
func (t *tenantTerm) removeIfIdle(o *outlet, now time.Time) (removed bool) {
	if o.queue.len() > 0 || o.behind {
		o.used = now
	}
	if removed = now.Sub(o.used) >= outletLinger; removed {
		delete(t.outlets, o.id)
	}
	return removed
}

// abandonExpired drops the events that the receiver has rejected for too long. The caller must hold mu.
func (t *tenantTerm) abandonExpired(o *outlet, r *tenantReceiver, now time.Time) {
	if n := len(o.queue.removeExpired(now.Add(-r.GiveUp))); n > 0 {
		t.dead.Add(uint64(n))
		t.queued, t.changed = t.queued-n, true
		t.log.Warn("events were dropped because a tenant's webhook rejected them for too long", "tenant", r.tenant, "webhook", r.Name)
	}
}

// deliver sends one request and records its outcome.
func (t *tenantTerm) deliver(ctx context.Context, client *http.Client, o *outlet, r *tenantReceiver, q *request) {
	f := post(ctx, client, r.Receiver, q.events)
	if f != nil && ctx.Err() != nil {
		return // the term has ended, or resetOutlet will queue the events again
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed = true; f == nil {
		t.sent.Add(uint64(len(q.events)))
		t.queued -= len(q.events)
		o.queue.recordSuccess(q, time.Now())
	} else {
		t.failed.Add(1)
		o.queue.recordFailure(q, f, time.Now())
		t.log.Warn("a request to a tenant's webhook failed; its events remain queued", "tenant", r.tenant, "webhook", r.Name, "err", f.err)
	}
	notify(o.wake)
	notify(o.room)
}

// catchUp makes one pass over the journal for a receiver that is behind. The pass ends when it has
// caught up with readLoop, or when the receiver is down.
func (t *tenantTerm) catchUp(ctx context.Context, o *outlet, r *tenantReceiver) {
	slot := scanSlot{scans: t.scans}
	defer func() {
		slot.release()
		t.mu.Lock()
		defer t.mu.Unlock()
		o.scanning = false
	}()
	if !slot.acquire(ctx) {
		return
	}
	reader := Receiver{Events: r.Events, Channels: r.Channels}
	if t.receiver.Enclose {
		reader = t.receiver // the position of a delayed event depends on the members and on other channels
	}
	reader.Tenants = []string{r.tenant}
	events := newEventReader(reader)
	t.followJournal(ctx, func() {}, func(from, batch uint64, b *clusterv1.JournalBatch) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		if from < batch && o.from.batch < batch {
			t.countLost(max(from, o.from.batch), min(batch, t.read))
			o.from = position{batch, 0}
		}
		if batch < t.read {
			for c := range events.read(batch, b) {
				if c.at.compare(o.from) < 0 || !r.accepts(c) {
					continue
				}
				if !t.hasRoom(o, 1) && !t.awaitRoom(ctx, o, &slot) {
					return errCaughtUp
				}
				t.push(o, r, c)
				o.from = position{batch, c.at.index + 1}
			}
		}
		if batch+1 < t.read {
			return nil
		}
		o.behind, t.changed = false, true
		return errCaughtUp
	})
}

// awaitRoom waits until the outlet is half empty, and lets other passes read in the meantime. It
// returns false if the pass must end. The caller must hold mu, which is released during the wait.
func (t *tenantTerm) awaitRoom(ctx context.Context, o *outlet, slot *scanSlot) bool {
	slot.release()
	for !t.hasRoom(o, 2) {
		if o.queue.down != nil || ctx.Err() != nil {
			return false
		}
		t.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-o.room:
		}
		t.mu.Lock()
	}
	t.mu.Unlock()
	defer t.mu.Lock()
	return slot.acquire(ctx)
}

// scanSlot is one pass's share of tenantTerm.scans.
type scanSlot struct {
	scans chan struct{}
	held  bool
}

func (s *scanSlot) acquire(ctx context.Context) bool {
	select {
	case s.scans <- struct{}{}:
		s.held = true
	case <-ctx.Done():
	}
	return s.held
}

func (s *scanSlot) release() {
	if s.held {
		<-s.scans
		s.held = false
	}
}
