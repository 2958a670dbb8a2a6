package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// maxScans limits the passes over the journal that read events for receivers that have fallen behind.
const maxScans = 4

// tenantTerm holds the state of one period during which this node delivers the events of all
// tenants' receivers.
type tenantTerm struct {
	*tenantSender
	// Immutable after load.
	ctx      context.Context // canceled when the term ends
	requests context.Context // canceled shutdownGrace later
	scans    chan struct{}   // holds one element for each pass that is reading; never closed
	stream   string
	start    uint64 // the first undelivered batch, except for the receivers in the "resume" field
	workers  sync.WaitGroup

	number uint64 // owned by saveLoop; the revision of the checkpoint

	// Guarded by mu.
	resume  map[string]uint64  // tenantCheckpoint.Pending; nil after the reader has reached the "start" field
	read    uint64             // the next batch that readLoop will read
	outlets map[string]*outlet // the receivers that have had events recently, keyed by tenantReceiver.id
	queued  int                // events in all outlets
	changed bool               // whether the state has changed since the last Save
}

// serve delivers events until ctx is canceled or an error stops delivery.
func (ts *tenantSender) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	requests, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	t := &tenantTerm{tenantSender: ts, ctx: ctx, requests: requests, scans: make(chan struct{}, maxScans), outlets: make(map[string]*outlet)}
	if err := t.load(); err != nil {
		return err
	}
	ts.setTerm(t)
	defer ts.setTerm(nil)
	t.workers.Go(t.readLoop)
	t.saveLoop(cancel)
	timer := time.AfterFunc(shutdownGrace, abort)
	t.workers.Wait()
	timer.Stop()
	if !errors.Is(context.Cause(ctx), ErrConflict) {
		last, done := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
		defer done()
		_ = t.save(last, true) // if saving fails, the only effect is that more events are sent again later
	}
	return context.Cause(ctx)
}

func (ts *tenantSender) setTerm(t *tenantTerm) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.term = t
}

// load reads the checkpoint and saves it again, so that a former leader notices its replacement.
func (t *tenantTerm) load() error {
	extent, err := t.journal.Extent(t.ctx)
	if err != nil {
		return err
	}
	m, number, err := t.loadCheckpoint(t.ctx)
	if err != nil {
		return err
	}
	t.stream, t.number = extent.Stream, number
	switch {
	case number == 0 || m.Unused:
		t.mu.Lock()
		began := t.began
		t.mu.Unlock()
		if t.start, err = t.findFirstBatch(t.ctx, extent, began); err != nil {
			return err
		}
	case m.Stream != extent.Stream:
		t.log.Warn("the journal was recreated; sending all of its events to the webhook", "webhook", t.receiver.Name)
		t.start = 1
	default:
		t.start, t.resume = min(m.Next[0], extent.Last+1), m.Pending
	}
	return t.save(t.ctx, true)
}

// readLoop hands the events of the journal to the outlets. It never waits for a receiver.
func (t *tenantTerm) readLoop() {
	events := newEventReader(t.receiver)
	t.followJournal(t.ctx, func() { t.endGracePeriods(events) }, func(from, batch uint64, b *clusterv1.JournalBatch) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		needed := t.start
		if from < batch {
			for _, first := range t.resume {
				needed = min(needed, first)
			}
		}
		t.countLost(max(from, needed), batch)
		for c := range events.read(batch, b) {
			for _, r := range t.byTenant[c.tenant] {
				if first, pending := t.resume[r.id]; (batch >= t.start || pending && batch >= first) && r.accepts(c) {
					t.offer(r, c)
				}
			}
		}
		if t.read = batch + 1; t.read >= t.start {
			t.resume, t.changed = nil, true
		}
		return nil
	})
}

// saveLoop saves the checkpoint after changes. It ends the term if another node has changed the
// checkpoint.
func (t *tenantTerm) saveLoop(end context.CancelCauseFunc) {
	ticker := time.NewTicker(saveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-ticker.C:
		}
		if err := t.save(t.ctx, false); errors.Is(err, ErrConflict) {
			end(err)
		} else if t.ctx.Err() == nil {
			t.saveFailing.Report(err)
		}
	}
}

func (t *tenantTerm) save(ctx context.Context, always bool) error {
	t.mu.Lock()
	if !t.changed && !always {
		t.mu.Unlock()
		return nil
	}
	m := t.snapshot(time.Now())
	t.changed = false
	t.mu.Unlock()
	text, _ := json.Marshal(m) // cannot fail for numbers, strings and recent times
	number, err := t.marks.Save(ctx, t.receiver.Name, text, t.number)
	if err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.changed = true
		return err
	}
	t.number = number
	return nil
}
