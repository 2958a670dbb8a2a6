package pgoutbox

import (
	"fmt"
	"time"
)

const (
	// rescanAge is how often the stamps are read again while the result of a row stays unknown.
	rescanAge = 10 * time.Second
	// doubtTime is how long Problems reports a row that may have run twice.
	doubtTime = time.Hour
)

// mayHaveRun reports whether an earlier attempt may have stored the row.
func (w *write) mayHaveRun() bool { return w.row.isInherited || w.row.id == w.unknownID }

// reportUnverified reports a row that has run although its channel could not rule out a repeat. Such a
// row is not set aside, because it has usually not run before, and later rows would overtake it.
func (w *write) reportUnverified() {
	w.term.deps.Log.Warn("outbox row may have run twice, because its channel does not remember that far back", "id", w.row.id, "tenant", w.tenant, "channel", w.name)
	w.term.status.update(func(s *status) {
		s.Unverified++
		s.doubt, s.doubtAt = fmt.Sprintf("row %d for %q of tenant %q", w.row.id, w.name, w.tenant), time.Now()
	})
}

// leavesDoubt reports whether a row that stays in the table may have run. No batch may be running.
func (t *term) leavesDoubt() bool {
	for _, l := range t.lanes {
		if l.unknownID != 0 {
			return true
		}
	}
	return t.forgottenID != 0 || t.db.formerEnd != nil && !t.hasCaughtUp
}
