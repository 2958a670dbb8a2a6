package webhook

import (
	"context"
	"time"

	"hawser/proto/support/wakeup"
)

// operatorTerm is the policy for a receiver in the operator's configuration. The receiver has its
// own journal reader, which may wait for it, and its own checkpoint, which lists single events.
type operatorTerm struct {
	*term

	// Guarded by mu.
	outlet
	// checkpoint is the checkpoint that was loaded, with Next taken from Exact if present. Only Dead
	// and Replay are updated afterward.
	checkpoint *checkpoint
	// read is how far the journal has been read. Each earlier event is delivered, abandoned, queued,
	// or tracked in the owed or backlogs field.
	read     position
	owed     map[position]bool   // undelivered events from the checkpoint that have not been reread yet
	replays  int                 // number of replayed dead letters in the queue
	unsaved  int                 // events delivered since the last Save
	backlogs map[string]*backlog // events left in the journal, keyed by the result of origin.idOf
}

// serveOperator runs one term for a receiver in the operator's configuration.
func (s *sender) serveOperator(ctx context.Context) error {
	t := &operatorTerm{
		outlet:   newOutlet(s.newJournalQueue(s.receiver)),
		owed:     make(map[position]bool),
		backlogs: make(map[string]*backlog),
	}
	t.term = newTerm(s, t)
	t.pollCheckpoint = true // Service.Replay changes the checkpoint from any node
	c := &courier{
		outlet:    &t.outlet,
		mu:        &t.mu,
		receiver:  t.receiver,
		onOutcome: t.recordOutcome,
	}
	if err := c.open(ctx, s); err != nil {
		return err
	}
	defer c.close()
	send := func(ctx context.Context) {
		c.sendLoop(ctx, t.abandonExpired)
		c.drain()
	}
	return t.serve(ctx, send, t.catchUpLoop)
}

// load implements policy. If the checkpoint does not exist, delivery starts
// with the events since the receiver was configured.
func (t *operatorTerm) load(ctx context.Context, extent Extent) error {
	m, number, err := loadCheckpoint(ctx, t.marks, t.receiver.Name)
	if err != nil {
		return err
	}
	if number == 0 {
		first, err := t.findFirstBatch(ctx, extent, t.configured)
		if err != nil {
			return err
		}
		t.checkpoint = &checkpoint{Stream: extent.Stream, Next: storedPosition{first, 0}}
		if err := t.save(ctx); err != nil {
			return err
		}
		t.log.Info("new webhook started; it will receive only events that occur from now on",
			"webhook", t.receiver.Name, "url", t.receiver.redactedURL())
		return nil
	}
	t.checkpoint = m
	t.number = number
	p := t.checkpoint.getProgress()
	t.checkpoint.Next, t.checkpoint.Owed = p.Next, p.Owed
	switch {
	case t.checkpoint.Stream != extent.Stream && extent.Restored > 0:
		t.log.Info("the journal was restored from a backup that lacks this webhook; sending the events that followed the restore",
			"webhook", t.receiver.Name)
		t.checkpoint, p = &checkpoint{Stream: extent.Stream, Next: storedPosition{extent.Restored + 1, 0}}, progress{}
	case t.checkpoint.Stream != extent.Stream:
		t.log.Warn("the journal was recreated; sending all of its events to the webhook", "webhook", t.receiver.Name)
		t.checkpoint, p = &checkpoint{Stream: extent.Stream, Next: storedPosition{1, 0}}, progress{}
	case t.checkpoint.Next[0] > extent.Last+1: // the journal lost its latest batches, or a stale NATS server responded
		t.checkpoint.Next = storedPosition{extent.Last + 1, 0}
	}
	for _, p := range t.checkpoint.Owed {
		t.owed[p.position()] = true
	}
	for id, from := range p.Backlogs {
		t.backlogs[id] = &backlog{from: from.position()}
	}
	return nil
}

// addBatch implements policy. It waits if the queue is full.
func (t *operatorTerm) addBatch(ctx context.Context, b eventBatch) error {
	start := t.checkpoint.Next[0]
	t.countLost(max(b.expected, start), b.number)
	for c := range b.events {
		if err := t.add(ctx, c); err != nil {
			return err
		}
	}
	t.read = position{b.number + 1, 0}
	if b.number >= start && b.hasRecords {
		t.changed = true
	}
	return nil
}

// add queues an event, unless the event was already delivered or belongs to a backlog. The
// caller must hold mu.
func (t *operatorTerm) add(ctx context.Context, c candidate) error {
	requestedAt, replay := time.Time{}, false
	settled := c.at.compare(t.checkpoint.Next.position()) < 0 && !t.owed[c.at]
	if settled {
		requestedAt, replay = t.checkpoint.replayRequested(c.at)
		if !replay {
			return nil
		}
	}
	b, _ := t.findBacklog(c.origin, c.at)
	if b == nil {
		overflowing, err := t.awaitRoom(ctx, c.origin)
		if err != nil {
			return err
		}
		// catchUpLoop may have created a backlog for this event while mu was released.
		b, _ = t.findBacklog(c.origin, c.at)
		switch {
		case b != nil:
		case overflowing != noScope:
			t.startBacklog(c.origin, overflowing, c.at)
		default:
			e := c.build()
			if replay {
				e.replay, e.time = true, requestedAt
				t.replays++
			}
			t.enqueue(e, time.Now())
		}
	}
	delete(t.owed, c.at)
	t.read, t.changed = position{c.at.batch, c.at.index + 1}, true
	return nil
}

// abandonExpired turns the events that the receiver has rejected for too long into dead letters.
// Delivery always proceeds. The caller must hold mu.
func (t *operatorTerm) abandonExpired(now time.Time) (proceed bool) {
	for _, e := range t.queue.removeExpired(now.Add(-t.receiver.GiveUp)) {
		t.checkpoint.addDeadLetter(e)
		t.recordRemoval(e)
		t.dead.Add(1)
		t.reportState(nil)
		t.log.Warn("webhook events were abandoned because the receiver rejected them for too long; run \"hawser webhook replay\" to resend them",
			"webhook", t.receiver.Name)
	}
	return true
}

// recordRemoval records that an event has left the queue. The caller must hold mu.
func (t *operatorTerm) recordRemoval(e *event) {
	t.changed = true
	if e.replay {
		t.replays--
	}
	wakeup.Send(t.room)
}

// recordOutcome is the courier's onOutcome function.
func (t *operatorTerm) recordOutcome(r *request, f *failure) {
	t.changed = true
	t.reportState(f)
	if f != nil {
		return
	}
	for _, e := range r.events {
		t.recordRemoval(e)
	}
	t.unsaved += len(r.events)
	if t.unsaved >= saveAfter {
		wakeup.Send(t.due)
	}
}

// reportState logs any change in the receiver's health after a request has ended. The
// parameter f is nil unless the request failed. The caller must hold mu.
func (t *operatorTerm) reportState(f *failure) {
	q := t.queue
	t.receiverDown.Report(q.down)
	if q.down != nil || len(q.failing) == 0 {
		t.usersFailing.Report(nil)
	} else if f != nil {
		t.usersFailing.Report(q.failingError())
	}
}

// encodeCheckpoint implements policy.
func (t *operatorTerm) encodeCheckpoint(now time.Time) []byte {
	t.unsaved = 0
	return t.snapshot(now).encode()
}

// addGauges implements policy.
func (t *operatorTerm) addGauges(all *Stats) {
	all.Waiting += t.queue.len()
	all.Failing += len(t.queue.failing)
	all.Backlogs += len(t.backlogs)
	if t.queue.len() > 0 {
		all.Oldest = max(all.Oldest, time.Since(t.queue.oldest().time))
	}
	if t.queue.down != nil {
		all.Down++
	}
}
