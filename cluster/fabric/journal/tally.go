package journal

import (
	"context"
	"sync"
	"time"

	"hawser/cluster/fabric/journal/losses"
	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
)

// A Tally keeps running totals of all nodes' records for the last TallyPeriod, so that questions about
// disconnects need no scan. Its methods are safe for concurrent use.
type Tally struct {
	journal *Journal

	// The holder of the token in "turn" reads the journal and owns these fields.
	turn   chan struct{} // capacity 1, never closed
	stream string        // see Extent.Stream; empty before the first read
	next   uint64        // the sequence number at which the next read starts; 0 before the first batch

	mu     sync.Mutex
	totals *totals // guarded by mu
}

// TallyPeriod is how far back a Tally reaches.
const TallyPeriod = 24 * time.Hour

func newTally(j *Journal) *Tally {
	return &Tally{journal: j, turn: make(chan struct{}, 1), totals: newTotals(time.Now())}
}

// Tally returns the journal's running totals. They are empty until Tally.Refresh is called.
func (j *Journal) Tally() *Tally { return j.tally }

// Refresh adds the batches that were written since its last call. The first call reads those of the last
// TallyPeriod. If Refresh fails or ctx is done, the next call continues where it stopped.
func (t *Tally) Refresh(ctx context.Context) error {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	extent, err := t.journal.Extent(ctx)
	if err != nil {
		return err
	}
	start := time.Now().Add(-TallyPeriod)
	if hasGap := t.next != 0 && t.next < extent.First; hasGap || extent.Stream != t.stream {
		if err := t.startOver(ctx, start); err != nil {
			return err
		}
		t.stream, t.next = extent.Stream, 0
	}
	defer t.update(func(s *totals) { s.expire(start) })
	if max(t.next, extent.First, 1) > extent.Last {
		return nil
	}
	q := streams.Query{Seq: t.next}
	if t.next == 0 {
		q.From = &start
	}
	return t.journal.scanUntilClosed(ctx, q, func(b *storedBatch) error {
		t.update(func(s *totals) {
			if t.next == 0 && b.seq <= extent.First { // the journal does not reach further back
				s.since = time.UnixMilli(b.batch.GetTimeMs())
			}
			s.add(b.batch, time.Now())
		})
		t.next = b.seq + 1
		return nil
	})
}

// startOver replaces the totals. The new ones contain only the open connections of the nodes that have
// written nothing since the given time.
func (t *Tally) startOver(ctx context.Context, since time.Time) error {
	segments, err := t.journal.Unsealed(ctx)
	if err != nil {
		return err
	}
	fresh := newTotals(since)
	for _, c := range segments {
		last, err := t.journal.lastBatch(ctx, t.journal.subjectOf(c.Node, c.Incarnation))
		if err != nil {
			return err
		}
		if last != nil && last.batch.GetTimeMs() < since.UnixMilli() {
			fresh.follow(last.batch)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.totals = fresh
	return nil
}

func (t *Tally) update(change func(*totals)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(t.totals)
}

// RateWindow is the unit of time of the disconnect rate.
const RateWindow = 5 * time.Minute

// Figures describes the disconnects of a period (see cause.Code.IsDisconnect).
type Figures struct {
	Since           time.Time // later than requested if the journal does not reach back that far
	Disconnects     int
	Causes          map[cause.Code]int
	MeanConnections float64
	// Rate is the mean number of disconnects in a RateWindow, divided by MeanConnections.
	Rate float64
	// Reconnects is the number of sessions that resumed after a disconnect. The quantiles are 0 if there are none.
	Reconnects                 int
	ReconnectP50, ReconnectP99 time.Duration
}

// Figures returns the figures for the period that ends now. The period must not exceed TallyPeriod.
func (t *Tally) Figures(now time.Time, period time.Duration) Figures {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.totals.figures(now.Add(-period), now)
}

// Losses is like Journal.LossesAndReplaced for a time within the last TallyPeriod. The replaced connections
// are counted from the start of that time's minute.
func (t *Tally) Losses(from time.Time) (lost []losses.Loss, total int, replaced map[string]int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.totals.lossesSince(from)
}

// CrashCloses returns how many connections were recorded as node_lost in each step of the given length, by
// the Unix time at which the step began. The length must be a multiple of five seconds. A correction does
// not change a step that has ended.
func (t *Tally) CrashCloses(step time.Duration) map[int64]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	closes := make(map[int64]uint64)
	for _, c := range t.totals.crashes {
		for began, n := range c.charted {
			closes[floor(began, step)/1000] += uint64(n)
		}
	}
	return closes
}
