package webhook

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// readInterval is the interval at which the leader polls the journal for new batches.
	readInterval = 200 * time.Millisecond
	// A checkpoint is saved every saveInterval, or sooner after saveAfter events have been
	// delivered. If the node crashes, the events that were delivered since the last save
	// are sent again.
	saveInterval = 200 * time.Millisecond
	saveAfter    = 200 // number of delivered events that triggers an early save
	// idleCheckInterval is how often sendLoop and saveLoop wake up when they are idle.
	// sendLoop then checks for expired events, and saveLoop checks whether another node has
	// changed the checkpoint.
	idleCheckInterval = time.Second
	// shutdownGrace is how long requests in flight may continue after this node stops
	// delivering events. It is also the timeout for saving the final checkpoint.
	shutdownGrace = 3 * time.Second
	// These limits apply to the events that occur between the configuration of a new receiver and
	// its first checkpoint.
	maxStartDelay   = time.Minute
	maxStartBatches = 10_000
)

// policy is the part of a term that differs between the operator's receivers and those of tenants:
// the format of the checkpoint, and the handling of events that do not fit into a queue. All methods
// except load are called with mu held.
type policy interface {
	// load reads or creates the checkpoint, and sets term.number. It is called first.
	load(ctx context.Context, extent Extent) error
	// addBatch queues the undelivered events of the next batch, or leaves them in the journal for a
	// later pass. It may release mu while it waits.
	addBatch(ctx context.Context, b eventBatch) error
	// encodeCheckpoint returns the checkpoint that is about to be saved.
	encodeCheckpoint(now time.Time) []byte
	// addGauges adds the state of the queues to the totals.
	addGauges(all *Stats)
}

// term is one period during which this node delivers the journal events of one checkpoint.
type term struct {
	// Immutable once serve is called.
	*sender
	policy         policy
	due            chan struct{} // wakes saveLoop; capacity 1, never closed
	pollCheckpoint bool          // whether an idle term checks if another node has changed the checkpoint
	alwaysSaveLast bool          // whether the final checkpoint is saved even if the state is unchanged

	// Owned by the goroutine of serve.
	number    uint64    // revision number to pass when the checkpoint is next saved
	checkedAt time.Time // when the checkpoint was last polled

	changed bool           // guarded by mu; whether the state has changed since the last Save
	workers sync.WaitGroup // the goroutines that must end before the final checkpoint is saved
}

func newTerm(s *sender, p policy) *term {
	return &term{sender: s, policy: p, due: make(chan struct{}, 1)}
}

// serve delivers events until ctx is canceled or an error stops delivery. It runs each of the given
// loops in a goroutine once the checkpoint is loaded.
func (t *term) serve(ctx context.Context, loops ...func(context.Context)) error {
	extent, err := t.journal.Extent(ctx)
	if err != nil {
		return err
	}
	if err := t.policy.load(ctx, extent); err != nil {
		return err
	}
	t.setCurrent(t.policy)
	defer t.setCurrent(nil)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t.workers.Go(func() { t.readLoop(ctx) })
	for _, loop := range loops {
		t.workers.Go(func() { loop(ctx) })
	}
	t.saveLoop(ctx, cancel)
	t.workers.Wait()

	replaced := errors.Is(context.Cause(ctx), ErrConflict)
	needsSave := t.alwaysSaveLast || t.hasChanged()
	if needsSave && !replaced {
		last, done := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
		defer done()
		_ = t.save(last) // if saving fails, the only effect is that more events are sent again later
	}
	return context.Cause(ctx)
}

func (s *sender) setCurrent(p policy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = p
}

// newJournalQueue returns a queue for the journal events that s reads for r.
func (s *sender) newJournalQueue(r Receiver) *queue {
	q := newQueue(r.Concurrency, r.Batch)
	q.capacity = s.capacity
	if s.receiver.Enclose {
		q.turns = make(map[channelKey]*turn)
	}
	return q
}

// findFirstBatch returns the batch at which delivery to a new receiver starts. Creating the
// checkpoint store can take seconds, and the events of that time must not be skipped.
func (s *sender) findFirstBatch(ctx context.Context, extent Extent, configured time.Time) (uint64, error) {
	first := extent.Last + 1
	if time.Since(configured) > maxStartDelay { // the receiver is not new, but its checkpoint was deleted
		return first, nil
	}
	err := s.journal.Follow(ctx, first-min(extent.Last, maxStartBatches),
		func(batch uint64, b *clusterv1.JournalBatch) error {
			if batch < first && b.GetTimeMs() <= configured.UnixMilli() {
				return nil
			}
			first = min(first, batch)
			return errCaughtUp
		})
	if errors.Is(err, errCaughtUp) {
		err = nil
	}
	return first, err
}

// eventBatch holds the events of one journal batch.
type eventBatch struct {
	number     uint64
	expected   uint64              // the journal has discarded the batches in [expected, number)
	hasRecords bool                // whether the batch has session records, even if they are filtered out
	events     iter.Seq[candidate] // must be iterated exactly once, unless the pass ends with this batch
}

// followJournal calls read with mu held for each journal batch, starting at the beginning and
// continuing as new batches are written. It returns when ctx is canceled or read returns
// errCaughtUp. It calls atEnd whenever the end of the journal has been reached.
func (s *sender) followJournal(ctx context.Context, events *eventReader, atEnd func(), read func(eventBatch) error) {
	from, pause := uint64(1), time.NewTimer(0)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
		err := s.journal.Follow(ctx, from, func(batch uint64, b *clusterv1.JournalBatch) error {
			next := eventBatch{
				number:     batch,
				expected:   from,
				hasRecords: len(b.GetRecords()) > 0,
				events:     events.read(batch, b),
			}
			from = batch + 1
			s.mu.Lock()
			defer s.mu.Unlock()
			return read(next)
		})
		if errors.Is(err, errCaughtUp) || ctx.Err() != nil {
			return
		}
		s.readFailing.Report(err)
		if err == nil {
			atEnd()
		}
		pause.Reset(readInterval)
	}
}

// readLoop hands the batches of the journal to the policy until ctx is canceled.
func (t *term) readLoop(ctx context.Context) {
	events := newEventReader(t.receiver)
	// An event that is waiting only for time to pass needs a journal batch to show that time.
	endGracePeriods := func() {
		now := time.Now()
		if events.members.isOverdue(now) || events.channels.isOverdue(now) {
			t.journal.Tick()
		}
	}
	t.followJournal(ctx, events, endGracePeriods, func(b eventBatch) error { return t.policy.addBatch(ctx, b) })
}

// countLost counts and logs the batches in [from, batch), which the journal discarded
// before they were read.
func (s *sender) countLost(from, batch uint64) {
	if batch <= from {
		return
	}
	s.lost.Add(batch - from)
	s.log.Error("the journal discarded records before they were delivered to the webhook; increase journal.age or journal.bytes, or investigate why the receiver is slow",
		"webhook", s.receiver.Name, "batches", batch-from)
}

// saveLoop saves the checkpoint periodically until ctx is canceled. It stops delivery on
// this node if another node has changed the checkpoint.
func (t *term) saveLoop(ctx context.Context, end context.CancelCauseFunc) {
	ticker := time.NewTicker(saveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-t.due:
		}
		var err error
		if t.hasChanged() {
			err = t.save(ctx)
		} else if t.pollCheckpoint {
			err = t.checkRevision(ctx)
		}
		if errors.Is(err, ErrConflict) {
			end(err)
			return
		}
		if ctx.Err() == nil {
			t.saveFailing.Report(err)
		}
	}
}

func (t *term) hasChanged() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

// checkRevision returns ErrConflict if another node has changed the checkpoint. It reads the store
// at most once in every idleCheckInterval.
func (t *term) checkRevision(ctx context.Context) error {
	if time.Since(t.checkedAt) < idleCheckInterval {
		return nil
	}
	_, stored, err := t.marks.Load(ctx, t.receiver.Name)
	if err == nil && stored != t.number {
		return ErrConflict
	}
	t.checkedAt = time.Now()
	return err
}

// save stores a checkpoint of the current state.
func (t *term) save(ctx context.Context) error {
	t.mu.Lock()
	t.changed = false
	text := t.policy.encodeCheckpoint(time.Now())
	t.mu.Unlock()
	number, err := t.marks.Save(ctx, t.receiver.Name, text, t.number)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.changed = true
		return err
	}
	t.number = number
	return nil
}
