package pgoutbox

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"hawser/proto/support/channelrule"
)

const (
	// rescanAge is how often the stamps are read again while the result of a row stays unknown.
	rescanAge = 10 * time.Second
	// doubtTime is how long Problems reports a row that may have run twice.
	doubtTime = time.Hour
)

// mayHaveRun reports whether an earlier attempt may have stored the row.
func (w *write) mayHaveRun() bool {
	return w.row.isInherited || w.row.isCopied || w.row.id == w.unknownID
}

// mayHaveStartedOver reports whether the channel may have lost all stamps since the row's insertion.
func (w *write) mayHaveStartedOver() bool {
	l := w.term.layout.Load()
	rule, _ := channelrule.Find(l.rules, w.tenant, w.name)
	if rule.StateAge > 0 && time.Since(w.row.createdAt) > rule.StateAge {
		return true
	}
	// The time of a copy may not be that of the original.
	return w.row.isCopied ||
		w.row.createdUnix < max(w.channel.startedUnix, w.term.origins.changedAt(layoutName, l.digest))
}

// originName returns the name under which the epoch of the channel's stream is stored. A tenant can have
// its own streams.
func (w *write) originName() string {
	rule, _ := channelrule.Find(w.term.layout.Load().rules, w.tenant, w.name)
	return fmt.Sprintf("%s %+q", w.tenant, rule.Pattern)
}

// leavesResultUnknown reports whether a write may have been stored despite its error. The refusals during a change of
// rules must not count, because the channel starts over right after them. Only their text survives the way
// from another region.
func leavesResultUnknown(err error) bool {
	e := statusOf(err)
	isRefusal := strings.HasPrefix(e.Message, "the channel's rule or stream leader is changing") ||
		strings.HasPrefix(e.Message, "the nodes have different rules")
	isInconclusive := e.Code == 0 || e.Code >= http.StatusInternalServerError
	return err != nil && isInconclusive && !isRefusal
}

// reportUnverified reports a row that has run although its channel could not rule out a repeat. Such a
// row is not set aside, because it has usually not run before, and later rows would overtake it.
func (w *write) reportUnverified() {
	w.term.deps.Log.Warn("outbox row may have run twice, because its channel does not remember that far back",
		"id", w.row.id, "tenant", w.tenant, "channel", w.name)
	w.term.status.update(func(s *status) {
		s.Unverified++
		s.doubt, s.doubtAt = fmt.Sprintf("row %d for %q of tenant %q", w.row.id, w.name, w.tenant), time.Now()
	})
}

// leavesDoubt reports whether a row that stays in the table may have run. No batch may be running.
func (t *term) leavesDoubt() bool {
	for _, l := range t.lanes {
		if l.unknownID != 0 || l.unknownPurgeID != 0 {
			return true
		}
	}
	if t.forgottenID != 0 || len(t.locked) > 0 {
		return true
	}
	inheritedDoubt := t.db.formerEnd != nil
	return inheritedDoubt && !t.hasCaughtUp
}
