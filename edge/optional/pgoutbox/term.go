package pgoutbox

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/wakeup"
)

const (
	// The pause between polls is the time since the last row has run divided by idleRatio, but at
	// least busyPoll and at most idlePoll.
	busyPoll, idlePoll, idleRatio = 10 * time.Millisecond, 200 * time.Millisecond, 25
	renewInterval                 = time.Second
	// stopTime is how long the end of a term waits for the commands in progress.
	stopTime = 500 * time.Millisecond
	// A read of rows must end well within the lease, even on a slow link. Its size starts at firstFetchBytes,
	// and is adjusted so that it takes about fetchTime longer than a survey.
	firstFetchBytes, fetchTime = 8 * batchBytes, time.Second
)

// term is a period in which this node holds the lease.
type term struct {
	// Immutable after newTerm.
	*Worker
	cfg      Config
	finished chan *batch   // has room for all batches; never closed
	wake     chan struct{} // asks for an early survey; never closed

	// Safe for concurrent use.
	validUntil atomic.Pointer[time.Time]     // by this node's clock
	nextCheck  atomic.Pointer[chan struct{}] // closed when a check of the lease that has not begun yet succeeds
	isEnding   atomic.Bool
	origins    origins

	// Owned by run.
	db               *database
	firstTransaction string
	lanes            map[laneID]*lane
	cursors          map[string]cursor    // by tenant
	memory           fair.Counter[string] // by tenant
	forgottenID      int64                // rows up to this ID are suspect, because a failing lane was forgotten
	fetchBytes       int                  // the limit for the reserved memory of the batches that one query reads
	beganAt          time.Time
	hasCaughtUp      bool // no row from before beganAt is left
	renewAt          time.Time
	progressAt       time.Time // when a row has last run
	isIdle           bool      // the last survey has found no rows, and no batch is running
	lockedLanes      map[laneID]bool
	hasTransactions  bool // see health
	arrivals         *arrivals
	listAt           time.Time
}

func newTerm(w *Worker, cfg Config, db *database) *term {
	t := &term{
		Worker:     w,
		cfg:        cfg,
		db:         db,
		fetchBytes: firstFetchBytes,
		beganAt:    time.Now(),
		progressAt: time.Now(),
		finished:   make(chan *batch, memlimit.DatabaseBatches.Bytes()/batchBytes),
		wake:       make(chan struct{}, 1),
		lanes:      map[laneID]*lane{},
		cursors:    map[string]cursor{},
		memory:     fair.Counter[string]{Capacity: memlimit.DatabaseBatches.Bytes()},
	}
	t.nextCheck.Store(new(make(chan struct{})))
	return t
}

// run runs commands until the database fails, the node is no longer ready, or ctx is done. In the last
// two cases it settles the rows that have run and releases the lease.
func (t *term) run(ctx context.Context) (err error) {
	defer t.status.update(func(s *status) { s.Active, s.Lag, s.Failed = false, 0, 0 })
	queries, cancelQueries := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelQueries()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(4*stopTime, cancelQueries) })()
	commands, cancelCommands := context.WithCancel(queries)
	defer cancelCommands()

	t.firstTransaction, err = t.db.nextTransaction(queries)
	for err == nil && ctx.Err() == nil && t.deps.IsReady() {
		err = t.step(queries, commands)
	}
	t.isEnding.Store(true)
	close(*t.nextCheck.Load())
	defer time.AfterFunc(stopTime, cancelCommands).Stop()
	for t.memory.Used() > 0 {
		t.collect(<-t.finished)
	}
	if err != nil {
		return err
	}
	// Only settling reveals the locked rows, which leave doubt.
	if err := t.settle(queries, true, leaseTime, rand.Text()); err != nil {
		return err
	}
	if t.leavesDoubt() {
		return t.settle(queries, false, 0, rand.Text())
	}
	return t.settle(queries, false, 0, "")
}

// step settles the finished batches, starts new ones, and waits until there may be more to do.
func (t *term) step(ctx, commands context.Context) error {
	for len(t.finished) > 0 {
		t.collect(<-t.finished)
	}
	if t.origins.note(layoutName, t.layout.Load().digest) {
		if err := t.origins.flush(ctx, t.db); err != nil {
			return err
		}
	}
	if err := t.renew(ctx); err != nil {
		return err
	}
	check := t.nextCheck.Swap(new(make(chan struct{})))
	err := t.origins.flush(ctx, t.db)
	var found map[string]page
	began := time.Now()
	if err == nil {
		found, err = t.findLanes(ctx)
	}
	t.isEnding.Store(err != nil)
	close(*check)
	if err != nil {
		return err
	}
	pause := time.Since(began) // surveys of stalled lanes take at most half of the connection's time
	batches, isComplete := t.schedule(found, began)
	if err := t.start(ctx, commands, batches, pause); err != nil {
		return err
	}
	t.isIdle = len(found) == 0 && len(t.cursors) == 0 && t.memory.Used() == 0
	if isComplete {
		pause = max(pause, busyPoll, min(time.Since(t.progressAt)/idleRatio, idlePoll))
	}
	select {
	case <-time.After(min(pause, renewInterval)):
	case <-t.wake:
	case b := <-t.finished:
		t.collect(b)
	}
	return nil
}

// renew settles rows, and does the periodic work if it is due.
func (t *term) renew(ctx context.Context) error {
	now := time.Now()
	isDue := now.After(t.renewAt)
	if !isDue && len(t.unsettled) == 0 {
		return nil
	}
	if err := t.settle(ctx, isDue, leaseTime, rand.Text()); err != nil || !isDue {
		return err
	}
	h, err := t.db.inspect(ctx)
	if err != nil {
		return err
	}
	t.reportDatabase(nil)
	if t.renewAt.IsZero() {
		t.deps.Log.Info("this node now runs the outbox")
		if !h.hasTransactions {
			t.deps.Log.Warn(`the outbox slows down during backups because its schema is outdated; run "hawser outbox schema | psql"`)
		}
	}
	t.hasTransactions = h.hasTransactions
	t.renewAt = now.Add(renewInterval)
	t.forgetLanes(now)
	t.status.update(func(s *status) { s.Active, s.Failed, s.failedReason = true, h.failed, h.failedReason })
	return nil
}

// settle removes the rows that have run, and makes the lease expire after the given time. It tries the
// locked rows again only if asked to.
func (t *term) settle(ctx context.Context, retriesLocked bool, lease time.Duration, token string) (err error) {
	until := time.Now().Add(lease)
	rows, kept := t.unsettled, t.locked
	if retriesLocked {
		rows, kept = slices.Concat(t.locked, t.unsettled), nil
	}
	var locked []row
	if isFirst := t.renewAt.IsZero(); len(rows) > 0 || isFirst {
		// The first call tests the privileges before any row runs.
		locked, err = t.db.settle(ctx, rows, lease, token)
	} else {
		err = t.db.sendAlone(ctx, func(b *pgx.Batch) { t.db.queueRenewal(b, lease, token) })
	}
	if err != nil {
		return err
	}
	if retriesLocked {
		t.lockedLanes = map[laneID]bool{}
	}
	for _, r := range locked {
		t.lockedLanes[r.lane] = true
	}
	t.unsettled, t.locked = nil, append(kept, locked...)
	t.validUntil.Store(&until)
	return nil
}

// start reads the rows of the batches and runs them. Every batch is sent to t.finished, even after an error.
func (t *term) start(ctx, commands context.Context, batches []*batch, surveyTime time.Duration) error {
	if len(batches) == 0 {
		return nil
	}
	began := time.Now()
	err := t.db.fetch(ctx, batches, t.firstTransaction, t.arrivals)
	t.resizeFetch(batches, time.Since(began)-surveyTime)
	if err == nil {
		err = t.db.beginAttempts(ctx, batches)
	}
	if err == nil && time.Since(began) > renewInterval {
		err = t.renew(ctx)
	}
	t.isEnding.Store(err != nil)
	for _, b := range batches {
		for i := range b.rows {
			r := &b.rows[i]
			r.isForgotten = r.id <= t.forgottenID
			r.suspect = r.suspect || r.isForgotten
		}
		go func() { // run waits for every batch
			b.run(commands)
			t.finished <- b
		}()
	}
	return err
}

// resizeFetch sets the size of the next read from the duration of the last one.
func (t *term) resizeFetch(batches []*batch, took time.Duration) {
	var cost float64
	for _, b := range batches {
		cost += float64(b.cost)
	}
	size := int(cost * float64(fetchTime) / float64(max(took, fetchTime/4)))
	if took > fetchTime || size > t.fetchBytes {
		t.fetchBytes = max(size, batchBytes)
	}
}

// mayAct reports whether a command may start. It also reads the wall clock, because the monotonic clock
// stops while a machine is suspended.
func (t *term) mayAct() bool {
	now, until := time.Now(), *t.validUntil.Load()
	return !t.isEnding.Load() && now.Before(until) && now.Round(0).Before(until)
}

// confirmLease reports whether no other node had taken over at the time of the call. It uses no clock.
func (t *term) confirmLease() bool {
	check := t.nextCheck.Load()
	wakeup.Send(t.wake)
	<-*check
	return !t.isEnding.Load()
}
