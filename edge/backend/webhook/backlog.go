package webhook

import (
	"context"
	"errors"
	"strings"
	"time"
)

const (
	// maxBacklogs is the maximum number of backlogs per receiver. Backlogs for single
	// sessions or channels may use up to half of this number, and backlogs for users may
	// use up to three quarters. Beyond those limits, either a backlog is created for the
	// whole user or tenant, or the journal reader waits.
	maxBacklogs = 100
	// roomCheckInterval is how often the journal reader checks for stalled deliveries while
	// it waits for room in the queue.
	roomCheckInterval = 100 * time.Millisecond
	// The pause between two passes over the journal for backlogged events is four times the
	// duration of the last pass, clamped to these limits. The pause is needed because each
	// pass reads the whole journal.
	minCatchUpPause, maxCatchUpPause = time.Second, time.Minute
)

// backlog represents events that were left in the journal so that they do not fill the
// queue. The events belong to one tenant, user, session or channel whose deliveries are
// failing. readLoop skips these events, and catchUpLoop reads them when the queue has room
// for them again. If several backlogs cover an event, it belongs to the most specific one.
type backlog struct {
	from  position // journal position of the first event in this backlog that has not been queued
	scope scope
	// Source of one of the backlog's events; this field and the scope field are unset until an event is read.
	origin *origin
	active bool // whether the current pass over the journal is queuing this backlog's events
}

// findBacklog returns the backlog that an event belongs to, or nil. The "nested" result is
// true if a backlog also exists for a wider scope of the event. The caller must hold mu.
func (t *operatorTerm) findBacklog(o origin, at position) (found *backlog, nested bool) {
	if len(t.backlogs) == 0 {
		return nil, false
	}
	for s := laneScope; s >= tenantScope; s-- {
		switch b := t.backlogs[o.idOf(s)]; {
		case b == nil:
		case found != nil:
			return found, true
		case at.compare(b.from) >= 0:
			found, b.scope, b.origin = b, s, &o
		}
	}
	return found, false
}

// startBacklog creates a backlog, so that the scope's events from the given position onward
// are left in the journal. The caller must hold mu.
func (t *operatorTerm) startBacklog(o origin, s scope, from position) {
	if t.backlogs[o.idOf(s)] == nil {
		t.log.Warn("webhook deliveries are failing for a session, user or tenant, which has used up its share of the queue; further events from that source will wait in the session journal",
			"webhook", t.receiver.Name, "tenant", o.tenant, "user", strings.TrimPrefix(o.user, channelsUser))
	}
	t.backlogs[o.idOf(s)], t.changed = &backlog{from: from, scope: s, origin: &o}, true
}

// narrowestBacklog returns the narrowest scope that a new backlog is allowed to have. The
// caller must hold mu.
func (t *operatorTerm) narrowestBacklog() scope {
	switch n := len(t.backlogs); {
	case n < maxBacklogs/2:
		return laneScope
	case n < maxBacklogs*3/4:
		return userScope
	}
	return tenantScope
}

// awaitRoom waits until the queue has room for an event, and then returns noScope. If one
// of the event's scopes overflows first, awaitRoom returns that scope instead. The caller
// must hold mu, which is released during the wait.
func (t *operatorTerm) awaitRoom(ctx context.Context, o origin) (overflowing scope, err error) {
	for {
		fits, overflowing := t.queue.checkRoom(o, t.narrowestBacklog(), 1, time.Now())
		canDefer := false
		if overflowing != noScope {
			canDefer = len(t.backlogs) < maxBacklogs || t.backlogs[o.idOf(overflowing)] != nil
		}
		if fits || canDefer {
			return overflowing, nil
		}
		t.mu.Unlock()
		timer := time.NewTimer(roomCheckInterval)
		select {
		case <-ctx.Done():
		case <-t.room:
		case <-timer.C:
		}
		timer.Stop()
		t.mu.Lock()
		if ctx.Err() != nil {
			return noScope, context.Cause(ctx)
		}
	}
}

// catchUpLoop periodically queues the events of backlogs whose scopes have room again. It
// runs until ctx is canceled.
func (t *operatorTerm) catchUpLoop(ctx context.Context) {
	pause := time.NewTimer(minCatchUpPause)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
		began := time.Now()
		found := t.activateBacklogs(began)
		if found {
			t.catchUp(ctx)
		}
		pause.Reset(min(max(4*time.Since(began), minCatchUpPause), maxCatchUpPause))
	}
}

// activateBacklogs selects the backlogs for the next catch-up pass, and reports whether it
// selected any. To ensure that the pass makes progress, a backlog is selected only if its
// scope is using at most half of its share of the queue.
func (t *operatorTerm) activateBacklogs(now time.Time) (found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read.compare(t.checkpoint.Next.position()) < 0 {
		return false // the main journal reader must first queue the undelivered events from the checkpoint
	}
	for _, b := range t.backlogs {
		b.active = true
		o := b.origin
		if o != nil {
			b.active, _ = t.queue.checkRoom(*o, b.scope, 2, now)
			for s := tenantScope; s < b.scope; s++ {
				b.active = b.active && t.backlogs[o.idOf(s)] == nil
			}
		}
		found = found || b.active
	}
	return found
}

// errCaughtUp stops a pass over the journal for backlogged events.
var errCaughtUp = errors.New("webhook: catch-up pass complete")

// catchUp makes one pass over the journal. The pass stops early if no active backlogs
// remain. If the pass catches up with readLoop, the active backlogs are removed. readLoop
// then resumes queuing the events of their scopes.
func (t *operatorTerm) catchUp(ctx context.Context) {
	events := newEventReader(t.receiver)
	t.followJournal(ctx, events, func() {}, func(batch eventBatch) error {
		t.countLostFromBacklogs(batch.expected, batch.number)
		for c := range batch.events {
			if c.at.compare(t.read) >= 0 {
				break
			}
			if err := t.addFromBacklog(ctx, c); err != nil {
				return err
			}
		}
		reached, active := t.read.compare(position{batch.number + 1, 0}) <= 0, false
		for id, b := range t.backlogs {
			if b.active && reached {
				delete(t.backlogs, id)
				t.changed = true
			}
			active = active || b.active
		}
		if reached || !active {
			return errCaughtUp
		}
		return nil
	})
}

// addFromBacklog queues an event if it belongs to an active backlog. The caller must hold
// mu.
func (t *operatorTerm) addFromBacklog(ctx context.Context, c candidate) error {
	b, nested := t.findBacklog(c.origin, c.at)
	if b == nil || !b.active {
		return nil
	}
	if nested { // otherwise the enclosing user's or tenant's backlog would send these events a second time
		b.active = false
		return nil
	}
	overflowing, err := t.awaitRoom(ctx, c.origin)
	switch {
	case err != nil:
		return err
	case overflowing == noScope:
		t.queue.pushed++ // skip a sequence number, so that a dead-letter range cannot span unrelated events
		t.enqueue(c.build(), time.Now())
		t.queue.pushed++
	case overflowing > b.scope:
		t.startBacklog(c.origin, overflowing, c.at)
	default:
		b.from, b.active = c.at, false
		return nil
	}
	b.from, t.changed = position{c.at.batch, c.at.index + 1}, true
	return nil
}

// countLostFromBacklogs is called when the journal has discarded the batches in [from,
// batch). If an active backlog still needed any of those batches, the batches are reported
// as lost. The caller must hold mu.
func (t *operatorTerm) countLostFromBacklogs(from, batch uint64) {
	needed := batch
	for _, b := range t.backlogs {
		discarded := from < batch && b.from.batch < batch
		if b.active && discarded {
			needed, b.from = min(needed, b.from.batch), position{batch, 0}
		}
	}
	t.countLost(max(from, needed), batch)
}
