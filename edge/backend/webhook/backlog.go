package webhook

import (
	"context"
	"errors"
	"strings"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// maxBacklogs is the number of backlogs of one receiver. Lanes may use half of them and
	// users three quarters. Overflow: a wider scope gets the backlog, or the reader waits.
	maxBacklogs = 100
	// roomEvery is how often a reader that waits for room checks whether a scope has stalled.
	roomEvery = 100 * time.Millisecond
	// The pause between two catch-up passes is four times the duration of the first, within
	// these limits, because each pass reads the whole journal.
	catchUpFirst, catchUpMost = time.Second, time.Minute
)

// backlog stands for the events of a failing tenant, user or lane that were left in the
// journal, so that they do not fill the queue. readLoop skips these events. catchUpLoop
// reads them when the scope has room again. An event belongs to the narrowest backlog that
// contains it.
type backlog struct {
	from   position // the scope's events from here on have not been queued
	scope  scope
	origin *origin // of one of the events; nil, like scope, until one has been read
	active bool    // the current catch-up pass reads this backlog
}

// findBacklog returns the backlog that an event belongs to, or nil. nested is set if a wider
// scope of the event has a backlog too. The caller holds mu.
func (t *term) findBacklog(o origin, at position) (found *backlog, nested bool) {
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

// startBacklog leaves the events of a scope in the journal, from a position on. The caller
// holds mu.
func (t *term) startBacklog(o origin, s scope, from position) {
	if t.backlogs[o.idOf(s)] == nil {
		t.log.Warn("a failing session, user or tenant has used up its share of the webhook queue; its further events wait in the journal",
			"webhook", t.receiver.Name, "tenant", o.tenant, "user", strings.TrimPrefix(o.user, channelsUser))
	}
	t.backlogs[o.idOf(s)], t.changed = &backlog{from: from, scope: s, origin: &o}, true
}

// narrowestBacklog returns the narrowest scope for which a new backlog can be started.
// The caller holds mu.
func (t *term) narrowestBacklog() scope {
	switch n := len(t.backlogs); {
	case n < maxBacklogs/2:
		return laneScope
	case n < maxBacklogs*3/4:
		return userScope
	}
	return tenantScope
}

// awaitRoom waits until the queue has room for an event, and returns noScope, or until a
// scope of the event overflows, and returns that scope. The caller holds mu, which is
// released while waiting.
func (t *term) awaitRoom(ctx context.Context, o origin) (overflowing scope, err error) {
	for {
		fits, overflowing := t.queue.checkRoom(o, t.narrowestBacklog(), 1, time.Now())
		if fits || overflowing != noScope && (len(t.backlogs) < maxBacklogs || t.backlogs[o.idOf(overflowing)] != nil) {
			return overflowing, nil
		}
		t.mu.Unlock()
		timer := time.NewTimer(roomEvery)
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

// catchUpLoop queues the events of backlogs whose scopes have room again, until ctx ends.
func (t *term) catchUpLoop(ctx context.Context) {
	pause := time.NewTimer(catchUpFirst)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
		began := time.Now()
		if t.activateBacklogs(began) {
			t.catchUp(ctx)
		}
		pause.Reset(min(max(4*time.Since(began), catchUpFirst), catchUpMost))
	}
}

// activateBacklogs selects the backlogs for the next pass, and reports whether there are any.
// A scope must be down to half of its share, so that the pass makes progress.
func (t *term) activateBacklogs(now time.Time) (found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read.compare(t.mark.Next.position()) < 0 {
		return false // readLoop has yet to queue the earlier events that the mark lists
	}
	for _, b := range t.backlogs {
		b.active = true
		if o := b.origin; o != nil {
			b.active, _ = t.queue.checkRoom(*o, b.scope, 2, now)
			for s := tenantScope; s < b.scope; s++ {
				b.active = b.active && t.backlogs[o.idOf(s)] == nil
			}
		}
		found = found || b.active
	}
	return found
}

// errCaughtUp ends a catch-up pass.
var errCaughtUp = errors.New("webhook: the catch-up pass is complete")

// catchUp makes one pass over the journal. It ends when it has reached readLoop, which then
// takes over the active backlogs' scopes, or when no backlog is active any more.
func (t *term) catchUp(ctx context.Context) {
	events := newEventReader(t.receiver)
	t.follow(ctx, func(from, batch uint64, b *clusterv1.JournalBatch) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.countLostFromBacklogs(from, batch)
		for c := range events.read(batch, b) {
			if c.at.compare(t.read) >= 0 {
				break
			}
			if err := t.addFromBacklog(ctx, c); err != nil {
				return err
			}
		}
		reached, active := t.read.compare(position{batch + 1, 0}) <= 0, false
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

// addFromBacklog queues an event if it belongs to an active backlog. The caller holds mu.
func (t *term) addFromBacklog(ctx context.Context, c candidate) error {
	b, nested := t.findBacklog(c.origin, c.at)
	if b == nil || !b.active {
		return nil
	}
	if nested { // the wider backlog would send these events a second time
		b.active = false
		return nil
	}
	overflowing, err := t.awaitRoom(ctx, c.origin)
	switch {
	case err != nil:
		return err
	case overflowing == noScope:
		t.queue.pushed++ // a gap in the numbers keeps other events out of a range of dead letters
		t.queue.push(c.build(), time.Now())
		t.queue.pushed++
		nudge(t.wake)
	case overflowing > b.scope:
		t.startBacklog(c.origin, overflowing, c.at)
	default:
		b.from, b.active = c.at, false
		return nil
	}
	b.from, t.changed = position{c.at.batch, c.at.index + 1}, true
	return nil
}

// countLostFromBacklogs reports the batches between from and batch, which the journal has
// discarded, if an active backlog needed them. The caller holds mu.
func (t *term) countLostFromBacklogs(from, batch uint64) {
	needed := batch
	for _, b := range t.backlogs {
		if b.active && from < batch && b.from.batch < batch {
			needed, b.from = min(needed, b.from.batch), position{batch, 0}
		}
	}
	t.countLost(max(from, needed), batch)
}
