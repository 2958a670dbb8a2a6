package webhooks

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/state"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// The leader node copies the changes of state channels to the journal, from which they are delivered
// like all other events. It saves the time up to which it has done so, and its successor continues there.

const (
	scanEvery = 2 * time.Second // the changes of a channel within this time become one event
	// saveEvery is the interval at which the progress is saved. It also gives a new leader time to
	// find the streams of all tenants.
	saveEvery    = 30 * time.Second
	writeTimeout = 10 * time.Second
	// stateMark names the saved progress. The name of a receiver cannot contain "+".
	stateMark = "+state"
)

// StateStats describes the recording of state changes on the leader node.
type StateStats struct {
	// Number of changes of state channels that this node recorded for state.changed webhooks.
	Recorded uint64 `metric:"hawser_webhook_state_changes_total"`
	// Number of changed state channels that wait to be recorded, because their tenant changes more than 100 channels
	// per second or the journal is unavailable.
	Waiting int `metric:"hawser_webhook_state_channels_waiting"`
}

type stateCounters struct{ recorded, waiting atomic.Uint64 }

func (c *stateCounters) stats() StateStats {
	return StateStats{Recorded: c.recorded.Load(), Waiting: int(c.waiting.Load())}
}

// A stateTerm is one period during which this node records state changes.
type stateTerm struct {
	*Webhooks
	scanner *state.Scanner
	queue   changeQueue
	scanned time.Time // all earlier changes are in the queue or in the journal; zero until the progress is loaded
	saveAt  time.Time
}

// recordStateChanges runs until ctx is done.
func (wh *Webhooks) recordStateChanges(ctx context.Context) {
	failing := wh.env.Conditions.New(conditions.Kind{Began: "cannot record the changes of state channels; state.changed webhooks are delayed", Grace: conditions.DefaultGrace})
	var t *stateTerm
	for now := range ticks.Each(ctx, scanEvery) {
		if !wh.deps.Leader.IsLocal() || wh.env.IsCatchingUp() || !wh.watchesState() {
			t = nil
			wh.stateCount.waiting.Store(0)
			failing.Report(nil)
			continue
		}
		if t == nil {
			t = &stateTerm{Webhooks: wh, scanner: wh.deps.States.NewScanner()}
		}
		if err := t.step(ctx, now); ctx.Err() == nil {
			failing.Report(err)
		}
		wh.stateCount.waiting.Store(uint64(len(t.queue.order)))
	}
}

func (t *stateTerm) step(ctx context.Context, now time.Time) error {
	if t.scanned.IsZero() {
		if err := t.load(ctx, now); err != nil {
			return err
		}
	}
	changes, scanErr := t.scanner.Scan(ctx, t.selection(), t.scanned)
	t.queue.add(changes, t.scanned)
	if scanErr == nil {
		t.scanned = now
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	written, err := t.queue.flush(func(entries []*clusterv1.JournalStateChange) error {
		return t.deps.Journal.RecordStateChanges(ctx, entries)
	})
	t.stateCount.recorded.Add(uint64(written))
	if err == nil && !now.Before(t.saveAt) {
		t.saveAt = now.Add(saveEvery)
		err = t.marks.Replace(ctx, stateMark, strconv.AppendInt(nil, t.queue.recordedUntil(t.scanned).UnixMilli(), 10))
	}
	return errors.Join(scanErr, err)
}

// load reads the saved progress. If there is none, the term starts now, and saves that at once.
func (t *stateTerm) load(ctx context.Context, now time.Time) error {
	text, _, err := t.marks.Load(ctx, stateMark)
	if err != nil {
		return err
	}
	t.scanned = now
	if ms, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		t.scanned, t.saveAt = time.UnixMilli(ms), now.Add(saveEvery)
	}
	return nil
}
