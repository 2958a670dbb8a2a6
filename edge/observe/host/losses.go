package host

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/journal/losses"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// lossLook is how often the node that leads looks for losses that are alike.
	lossLook = time.Minute
	// lossWindow is how far back it looks.
	lossWindow = 10 * time.Minute
	// lossAlarm is how many of them are worth a line: some are always lost.
	lossAlarm = 100
	// lossLines is how many groups have a line at a time. The largest go first.
	lossLines = 10
)

// Losses reports clients that are lost in the same way.
type Losses struct {
	Read  func(context.Context, journal.Cursor) ([]losses.Loss, int, journal.Cursor, error)
	Leads func() bool        // only one node of a cluster looks
	Tell  func(losses.Group) // once for each group
	Most  *atomic.Int64      // the size of the largest
	Log   *conditions.Log

	from journal.Cursor
	lost []losses.Loss                    // of lossWindow; at most losses.MaxLosses
	told map[string]*conditions.Condition // by group, while there is one; at most lossLines
}

// Run looks while this node leads, until ctx ends.
func (w *Losses) Run(ctx context.Context) {
	w.reset()
	for ticks.Sleep(ctx, lossLook) {
		if !w.Leads() {
			w.reset()
			continue
		}
		w.look(ctx, time.Now())
	}
}

// reset forgets what was: another node leads.
func (w *Losses) reset() {
	for _, c := range w.told {
		c.Report(nil)
	}
	w.Most.Store(0)
	w.from, w.lost, w.told = journal.Cursor{}, nil, map[string]*conditions.Condition{}
}

// look reads what is new, and reports the groups that it makes. What cannot be read now
// is read the next time.
func (w *Losses) look(ctx context.Context, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, lossLook/2)
	defer cancel()
	if w.from == (journal.Cursor{}) {
		w.from = journal.At(now.Add(-lossWindow))
	}
	lost, _, next, err := w.Read(ctx, w.from)
	if next == w.from && err == nil { // nothing is new; or the stream is, and its numbers begin again
		next = journal.At(now)
	}
	w.from = next
	w.lost = slices.DeleteFunc(append(w.lost, lost...), func(l losses.Loss) bool { return now.Sub(l.Time) > lossWindow })
	w.lost = slices.Clone(w.lost[max(0, len(w.lost)-losses.MaxLosses):])
	seen, most := map[string]bool{}, 0
	for _, g := range losses.Groups(w.lost) {
		if g.Count < lossAlarm || !g.Telling() || len(seen) == lossLines {
			continue
		}
		key := g.Key()
		seen[key], most = true, max(most, g.Count)
		if w.told[key] == nil {
			w.told[key] = w.Log.New(conditions.Kind{Began: "many clients are lost in the same way", Over: "no more clients are lost in this way"}, "group", key)
			w.Tell(g)
		}
		w.told[key].Report(errors.New(g.String()))
	}
	w.Most.Store(int64(most))
	for _, key := range slices.Collect(maps.Keys(w.told)) {
		if !seen[key] {
			w.told[key].Report(nil)
			delete(w.told, key)
		}
	}
}
