package catchup

import (
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	livev1 "hawser/proto/support/live/v1"
	"hawser/proto/support/steady"
)

// This file carries a Tracker through an in-place upgrade. To the next process, the pause is one more period
// in which the path has dropped messages.

// awaitedMarks is the number of intervals within which a sender must have sent a mark to be awaited after a pause.
const awaitedMarks = 3

// maxExportedSilence is how long a silent sender is remembered across upgrades, because it may have been suspended.
const maxExportedSilence = 10 * time.Minute

// Export returns the state for Import. It must be called instead of Abandon, after the lane has stopped. recent
// returns the ages of the lane's subscriptions that are younger than a limit.
func (t *Tracker) Export(recent func(limit time.Duration) map[string]time.Duration, now time.Time) *livev1.Progress {
	progress := &livev1.Progress{ExportedUs: now.UnixMicro()}
	ages := recent(maxRetention)
	for _, s := range t.sources {
		if s.mark == nil || s.mark.GetIsLeaving() || now.Sub(s.markedAt) > maxExportedSilence {
			t.abandon(s)
			continue
		}
		exported := &livev1.Source{
			Mark:      s.mark,
			Through:   s.through,
			StartUs:   steady.Rebase(s.start, now).UnixMicro(),
			IsRunning: now.Sub(s.markedAt) < awaitedMarks*t.cfg.Interval,
		}
		last := maps.Clone(s.last)
		reached := s.mark.GetNumber() + micros(now.Sub(s.markedAt))
		for key, age := range ages {
			if floor := before(reached, age); floor > s.position(key) && exported.IsRunning {
				last[key] = floor
			}
		}
		for key, number := range last {
			exported.Last = append(exported.Last, &livev1.Position{Key: key, Number: number})
		}
		for key, g := range s.gaps {
			exported.Gaps = append(exported.Gaps, &livev1.Gap{Key: key, After: g.after, Until: g.until})
		}
		progress.Sources = append(progress.Sources, exported)
	}
	return progress
}

// Import continues from the state of the previous process. It must be called before the first message. The lane
// then drops all numbered messages until Resume is called, because its subscribers are still being restored.
func (t *Tracker) Import(progress *livev1.Progress) {
	t.since, t.isHeld = time.UnixMicro(progress.GetExportedUs()), true
	for _, exported := range progress.GetSources() {
		s := newSource(exported.GetMark().GetProcess(), exported.GetThrough())
		s.mark, s.isAwaited = exported.GetMark(), exported.GetIsRunning()
		s.start = time.UnixMicro(exported.GetStartUs())
		if !s.isAwaited {
			s.heardAt = -patience
		}
		for _, p := range exported.GetLast() {
			s.last[p.GetKey()] = p.GetNumber()
		}
		for _, g := range exported.GetGaps() {
			s.gaps[g.GetKey()] = gap{after: g.GetAfter(), until: g.GetUntil()}
		}
		s.doubt()
		t.sources[s.process] = s
	}
}

// Resume asks all senders for the messages since the export. The lane must have restored its subscriptions.
func (t *Tracker) Resume(now time.Time) {
	t.isHeld, t.resumedAt, t.since = false, now, steady.Rebase(t.since, now)
	for _, s := range t.sources {
		s.start = steady.Rebase(s.start, now)
	}
	t.doubtAll(now)
}

// HasCaughtUp reports whether the lane has the messages of all senders that were running when the pause began.
func (t *Tracker) HasCaughtUp() bool {
	hasCaughtUp := true
	for _, s := range t.sources {
		s.isAwaited = s.isAwaited && s.isBehind() // a later gap does not belong to the pause
		hasCaughtUp = hasCaughtUp && !s.isAwaited
	}
	return hasCaughtUp
}

// SentAt estimates when a message would have arrived if nothing had delayed it. It returns the zero time if the
// message has no number, or if its sender has sent no mark.
func (t *Tracker) SentAt(m *nats.Msg) time.Time {
	st, isNumbered := t.cfg.Subjects.parse(m.Reply)
	s := t.sources[st.process]
	if !isNumbered || s == nil || s.mark == nil {
		return time.Time{}
	}
	return s.start.Add(time.Duration(st.number) * time.Microsecond)
}
