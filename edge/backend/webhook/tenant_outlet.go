package webhook

import (
	"context"
	"time"

	"hawser/proto/support/fair"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	// The outlets together hold about maxTenantEvents events. One outlet may always hold
	// minOutletEvents, however many other receivers are failing.
	maxTenantEvents = 100_000
	minOutletEvents = 64
	// outletLinger is how long an empty outlet keeps its goroutine and its connections.
	outletLinger = 5 * time.Second
)

// tenantOutlet is the outlet of a tenant's receiver. Its fields are guarded by sender.mu.
type tenantOutlet struct {
	outlet
	id   string
	used time.Time // when the queue last held an event

	// If the queue was full, the receiver is behind: its events from the given position onward
	// stay in the journal until a pass reads them again.
	behind   bool
	from     position
	scanning bool // a pass is running
}

// firstUndelivered returns the batch of the outlet's first undelivered event, if there is one.
func (o *tenantOutlet) firstUndelivered() (batch uint64, ok bool) {
	e := o.queue.oldest()
	if e != nil {
		return e.at.batch, true
	}
	return o.from.batch, o.behind
}

// offer queues an event for a receiver, or leaves it in the journal. The caller must hold mu.
func (t *tenantTerm) offer(ctx context.Context, r *tenantReceiver, c candidate) {
	o := t.outlets[r.id]
	if o == nil {
		o = &tenantOutlet{outlet: newOutlet(t.newJournalQueue(r.Receiver)), id: r.id}
		t.outlets[r.id] = o
		t.workers.Go(func() { t.runOutlet(ctx, o) })
	}
	switch {
	case o.behind:
	case t.hasRoom(o, 1):
		t.push(o, r, c)
	default:
		o.behind, o.from = true, c.at
		t.log.Warn("a tenant's webhook has fallen behind; its further events wait in the session journal",
			"tenant", r.tenant, "webhook", r.Name)
	}
}

// hasRoom reports whether the outlet would be below its limit if it held "factor" times as many
// events. The caller must hold mu.
func (t *tenantTerm) hasRoom(o *tenantOutlet, factor int) bool {
	share := fair.Share{Num: 1, Den: 9, Min: minOutletEvents, Max: t.capacity}
	return share.Admits(factor*o.queue.len(), maxTenantEvents-t.queued, 1)
}

// push adds an event to an outlet. The caller must hold mu.
func (t *tenantTerm) push(o *tenantOutlet, r *tenantReceiver, c candidate) {
	c.applyFormat(r.Receiver, c.change)
	o.used = time.Now()
	o.enqueue(c.build(), o.used)
	t.queued++
}

// runOutlet delivers an outlet's events until it is idle, its receiver is removed or the term ends.
func (t *tenantTerm) runOutlet(ctx context.Context, o *tenantOutlet) {
	for again := true; again; {
		r := t.resetOutlet(o)
		if r == nil {
			return
		}
		again = t.deliverTo(ctx, o, r)
	}
}

// resetOutlet returns the outlet's current receiver and forgets the failures of earlier settings.
// If the receiver no longer exists, it removes the outlet and returns nil. No request of the outlet
// may be in flight.
func (t *tenantTerm) resetOutlet(o *tenantOutlet) *tenantReceiver {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, old := t.tenants.byID[o.id], o.queue
	if r == nil {
		delete(t.outlets, o.id)
		t.queued, t.changed = t.queued-old.len(), true
		return nil
	}
	o.queue = t.newJournalQueue(r.Receiver)
	for at, now := old.waiting.Front(), time.Now(); at != nil; at = at.Next() {
		o.queue.push(at.Value.(*event), now)
	}
	return r
}

// deliverTo sends the outlet's events to r. It returns true if it must be called again with the
// receiver's current settings.
func (t *tenantTerm) deliverTo(ctx context.Context, o *tenantOutlet, r *tenantReceiver) (changed bool) {
	c := &courier{
		outlet:    &o.outlet,
		mu:        &t.mu,
		receiver:  r.Receiver,
		onOutcome: func(q *request, f *failure) { t.recordOutcome(o, r, q, f) },
	}
	if err := c.open(ctx, t.sender); err != nil {
		t.log.Error("cannot send events to a tenant's webhook", "tenant", r.tenant, "webhook", r.Name, "err", err)
		return ticks.Sleep(ctx, termRetryDelay)
	}
	defer c.close()
	passCtx, endPass := context.WithCancel(ctx)
	c.sendLoop(ctx, func(now time.Time) (proceed bool) {
		changed = t.tenants.byID[o.id] != r
		if changed {
			return false
		}
		if o.queue.len() > 0 || o.behind {
			o.used = now
		}
		if now.Sub(o.used) >= outletLinger {
			delete(t.outlets, o.id)
			return false
		}
		t.abandonExpired(o, r, now)
		if t.needsPass(o) {
			o.scanning = true
			c.running.Go(func() { t.catchUp(passCtx, o, r) })
		}
		return true
	})
	endPass()
	if !changed {
		c.drain()
	}
	return changed
}

// needsPass reports whether a pass over the journal should start for the outlet. The caller must hold mu.
func (t *tenantTerm) needsPass(o *tenantOutlet) bool {
	awaitsPass := o.behind && !o.scanning
	blocked := o.queue.down != nil && o.queue.len() > 0
	return awaitsPass && !blocked && t.hasRoom(o, 2)
}

// abandonExpired drops the events that the receiver has rejected for too long. The caller must hold mu.
func (t *tenantTerm) abandonExpired(o *tenantOutlet, r *tenantReceiver, now time.Time) {
	n := len(o.queue.removeExpired(now.Add(-r.GiveUp)))
	if n > 0 {
		t.dead.Add(uint64(n))
		t.queued, t.changed = t.queued-n, true
		t.log.Warn("events were dropped because a tenant's webhook rejected them for too long",
			"tenant", r.tenant, "webhook", r.Name)
	}
}

// recordOutcome records that a request of the outlet has ended. The caller must hold mu.
func (t *tenantTerm) recordOutcome(o *tenantOutlet, r *tenantReceiver, q *request, f *failure) {
	t.changed = true
	if f == nil {
		t.queued -= len(q.events)
	} else {
		t.log.Warn("a request to a tenant's webhook failed; its events remain queued",
			"tenant", r.tenant, "webhook", r.Name, "err", f.err)
	}
	wakeup.Send(o.room)
}

// catchUp makes one pass over the journal for a receiver that is behind. The pass ends when it has
// caught up with readLoop, or when the receiver is down.
func (t *tenantTerm) catchUp(ctx context.Context, o *tenantOutlet, r *tenantReceiver) {
	slot := scanSlot{scans: t.scans}
	defer func() {
		slot.release()
		t.mu.Lock()
		defer t.mu.Unlock()
		o.scanning = false
	}()
	acquired := slot.acquire(ctx)
	if !acquired {
		return
	}
	reader := Receiver{Events: r.Events, Channels: r.Channels}
	if t.receiver.Enclose {
		reader = t.receiver // the position of a delayed event depends on the members and on other channels
	}
	reader.Tenants = []string{r.tenant}
	t.followJournal(ctx, newEventReader(reader), func() {}, func(b eventBatch) error {
		batch := b.number
		if b.expected < batch && o.from.batch < batch {
			t.countLost(max(b.expected, o.from.batch), min(batch, t.read))
			o.from = position{batch, 0}
		}
		if batch < t.read {
			for c := range b.events {
				if c.at.compare(o.from) < 0 || !r.accepts(c) {
					continue
				}
				fits := t.hasRoom(o, 1)
				if !fits {
					fits = t.awaitRoom(ctx, o, &slot)
				}
				if !fits {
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
func (t *tenantTerm) awaitRoom(ctx context.Context, o *tenantOutlet, slot *scanSlot) bool {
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
