package webhook

import (
	"context"
	"crypto/rand"
	"sync"
	"time"
)

const (
	// maxDirect and maxDirectBytes limit the direct events that one node queues for a receiver.
	maxDirect      = 4096
	maxDirectBytes = 16 << 20
	// directGiveUp is how long a direct event is retried.
	directGiveUp = 5 * time.Minute
)

// Direct is an event that is not in the journal. The node on which it occurs keeps it in memory
// and sends it to a receiver that has a Format.
type Direct struct {
	Type   string // must pass Receiver.Events
	Tenant string
	// Source identifies the cause of the event, such as a connection. The sources share the queue
	// and the request slots in the same way as users do.
	Source string
	// Lane groups the events that must arrive in order.
	Lane string
	// Merge discards the event if its lane already has an undelivered event.
	Merge bool
	// Encode returns the body of the request. It is called before Service.Send returns.
	Encode func() []byte
}

// Send queues a direct event for the named receiver, which may belong to the event's tenant.
// It does not block. If the queue or the
// source's share of it is full, the event is dropped and counted in Stats.Dropped.
func (s *Service) Send(receiver string, e Direct) {
	d := s.tenantDirects.open(receiver, e)
	if d == nil {
		d = (*s.directs.Load())[receiver]
	}
	if d != nil && d.receiver.isEventAccepted(e.Type, e.Tenant) {
		d.add(e, time.Now())
	}
}

// directSender delivers one node's direct events to one receiver.
type directSender struct {
	*sender
	budget *directBudget // nil unless the receiver belongs to a tenant

	mu      sync.Mutex // separate from sender.mu, so that Send never waits for the journal reader
	outlet             // guarded by mu
	bytes   int        // guarded by mu; the total size of the queued bodies
	stopped bool       // guarded by mu
}

func newDirectSender(s *sender) *directSender {
	d := &directSender{sender: s, outlet: newOutlet(newQueue(s.receiver.Concurrency, 1))}
	d.queue.capacity = min(s.capacity, maxDirect)
	return d
}

func (d *directSender) add(direct Direct, now time.Time) {
	e := &event{
		origin: origin{tenant: direct.Tenant, user: direct.Source, lane: direct.Lane},
		id:     "evt_" + rand.Text(),
		time:   now,
		body:   direct.Encode(),
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if direct.Merge && d.queue.lanes[e.lane] != nil {
		return
	}
	fits, _ := d.queue.checkRoom(e.origin, laneScope, 1, now)
	admitted := fits && !d.stopped && d.hasBytesFor(e)
	if admitted {
		admitted = d.budget.take(d, e)
	}
	if !admitted {
		d.dropped.Add(1)
		d.log.Warn("dropping webhook events because the receiver does not accept them fast enough",
			"webhook", d.receiver.Name)
		return
	}
	e.at = position{batch: d.queue.pushed}
	d.enqueue(e, now)
	d.bytes += len(e.body)
}

// hasBytesFor reports whether an event fits within maxDirectBytes. A source may use about as many
// bytes as remain free, so that one source cannot use all of them. The caller must hold mu.
func (d *directSender) hasBytesFor(e *event) bool {
	events := 1
	t := d.queue.tenants[e.tenant]
	if t != nil && t.users[e.user] != nil {
		events += t.users[e.user].size
	}
	return events*len(e.body) <= maxDirectBytes-d.bytes
}

// run delivers events until ctx is canceled, and then for up to shutdownGrace while the receiver
// accepts them. The remaining events are dropped.
func (d *directSender) run(ctx context.Context) {
	d.mu.Lock()
	d.stopped = false // Service.Run may be called again
	d.mu.Unlock()
	defer d.stop()
	c := &courier{
		outlet:       &d.outlet,
		mu:           &d.mu,
		receiver:     d.receiver,
		onOutcome:    d.recordOutcome,
		countAborted: true, // no other node can send the event
	}
	if err := c.open(ctx, d.sender); err != nil {
		d.log.Error("cannot send webhook events", "webhook", d.receiver.Name, "err", err)
		return
	}
	defer c.close()
	c.sendLoop(ctx, func(now time.Time) (proceed bool) {
		d.dropExpired(now)
		return true
	})
	flushCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	c.sendLoop(flushCtx, func(now time.Time) (proceed bool) {
		d.dropExpired(now)
		return d.queue.len() > 0 && d.queue.down == nil
	})
}

func (d *directSender) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dropped.Add(uint64(d.queue.len()))
	d.budget.release(d.queue.len(), d.bytes)
	d.stopped, d.queue, d.bytes = true, newQueue(1, 1), 0
}

// dropExpired drops the events that have been retried for directGiveUp. The caller must hold mu.
func (d *directSender) dropExpired(now time.Time) {
	for _, e := range d.queue.removeExpired(now.Add(-directGiveUp)) {
		d.bytes -= len(e.body)
		d.budget.release(1, len(e.body))
		d.dropped.Add(1)
	}
}

// recordOutcome is the courier's onOutcome function.
func (d *directSender) recordOutcome(r *request, f *failure) {
	if f != nil {
		d.log.Warn("a webhook request failed; its event is retried for a limited time",
			"webhook", d.receiver.Name, "err", f.err)
		return
	}
	d.bytes -= len(r.events[0].body)
	d.budget.release(1, len(r.events[0].body))
}

// waiting returns the number of undelivered events.
func (d *directSender) waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.queue.len()
}
