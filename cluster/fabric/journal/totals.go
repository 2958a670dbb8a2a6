package journal

import (
	"maps"
	"slices"
	"time"

	"hawser/cluster/fabric/journal/losses"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/latency"
)

// slotLength is the precision with which a period begins.
const slotLength = 5 * time.Second

// totals holds the state of a Tally. Its size does not depend on the number of connections. Times of type
// int64 are Unix milliseconds, and the maps of slots and minutes are keyed by their start.
type totals struct {
	since    time.Time // the totals know nothing before this time
	segments map[Segment]segmentTotals
	slots    map[int64]*slot
	minutes  map[int64]*minute
	crashes  map[Segment]*crash
	lost     []keyedLoss // the newest 2*losses.MaxLosses at most
	resumes  resumePairs
}

// segmentTotals describes a segment that is not sealed.
type segmentTotals struct {
	open      int64
	lastAlive int64 // when the segment's own node last wrote a batch
}

type slot struct {
	disconnects map[cause.Code]int
	change      int64 // opens minus closes
	moment      int64 // the sum of each change multiplied by its time within the slot
}

type minute struct {
	reconnects map[time.Duration]int // by the result of roundReconnect
	replaced   map[string]int        // by node
	unlisted   int                   // losses that no longer fit in totals.lost
}

// crash describes the node_lost records of one segment.
type crash struct {
	at      int64         // see totals.dateCrash
	counted map[int64]int // by slot, without the records that were amended
	charted map[int64]int // by slot; see Tally.CrashCloses
}

type keyedLoss struct {
	losses.Loss
	key connKey
}

func newTotals(since time.Time) *totals {
	return &totals{since: since, segments: map[Segment]segmentTotals{}, slots: map[int64]*slot{},
		minutes: map[int64]*minute{}, crashes: map[Segment]*crash{}}
}

func floor(at int64, unit time.Duration) int64 { return at - at%unit.Milliseconds() }

func (s *totals) slotAt(at int64) *slot {
	began := floor(at, slotLength)
	if s.slots[began] == nil {
		s.slots[began] = new(slot)
	}
	return s.slots[began]
}

func (s *totals) minuteAt(at int64) *minute {
	began := floor(at, time.Minute)
	if s.minutes[began] == nil {
		s.minutes[began] = &minute{reconnects: map[time.Duration]int{}, replaced: map[string]int{}}
	}
	return s.minutes[began]
}

// add counts one batch. Times after now, which come from a fast clock, count as now.
func (s *totals) add(b *clusterv1.JournalBatch, now time.Time) {
	written := min(b.GetTimeMs(), now.UnixMilli())
	s.resumes.advance(written)
	s.amend(b, written)
	c := s.dateCrash(b, written)
	for _, r := range b.GetRecords() {
		at := min(r.GetTimeMs(), written)
		switch {
		case r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN:
			s.addOpen(r, at, written)
		case c != nil:
			c.counted[floor(at, slotLength)]++
			c.charted[floor(at, slotLength)]++
			s.changeOpen(c.at, -1)
			s.addClose(b, r, at, c.at)
		default:
			s.changeOpen(at, -1)
			s.addClose(b, r, at, at)
		}
		if isLossRecord(r) {
			s.addLoss(b, r)
		}
	}
	for _, r := range b.GetCorrections() {
		at := min(r.GetTimeMs(), written)
		s.addClose(b, r, at, at)
	}
	if n := b.GetForgotten(); n > 0 {
		s.changeOpen(written, -int64(n))
	}
	s.follow(b)
}

// follow records the state of a segment after the batch b.
func (s *totals) follow(b *clusterv1.JournalBatch) {
	c := Segment{b.GetNode(), b.GetIncarnation()}
	state := s.segments[c]
	state.open = int64(b.GetOpened()) - int64(b.GetClosed())
	if b.GetState() == clusterv1.JournalState_JOURNAL_STATE_OPEN {
		state.lastAlive = b.GetTimeMs()
	}
	s.segments[c] = state
	if b.GetState() == clusterv1.JournalState_JOURNAL_STATE_SEALED {
		delete(s.segments, c)
	}
}

func (s *totals) changeOpen(at, by int64) {
	one := s.slotAt(at)
	one.change += by
	one.moment += by * (at - floor(at, slotLength))
}

func (s *totals) addOpen(r *clusterv1.JournalRecord, at, written int64) {
	if r.GetPriorConn() != 0 { // an old connection, which counts as open again from now on
		s.changeOpen(written, 1)
		return
	}
	s.changeOpen(at, 1)
	if !r.GetResumed() {
		return
	}
	back := resume{arrived: at, accepted: min(at+r.GetWaitedMs(), written)}
	if took := r.GetLivedMs(); took <= maxHandshake.Milliseconds() {
		back.arrived -= took
	}
	if ended, ok := s.resumes.addResume(r, back); ok {
		s.addReconnect(ended, back)
	}
}

// maxHandshake is the longest time before a resume that is attributed to the client's handshakes. An older socket may
// have been waiting in a proxy's pool.
const maxHandshake = 2 * time.Second

// addClose counts a close record at the time "at". The client's time to reconnect starts at the time "ended".
func (s *totals) addClose(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord, at, ended int64) {
	code := cause.Code(r.GetCause())
	if code == cause.Replaced {
		s.minuteAt(at).replaced[b.GetNode()]++
	}
	if r.GetUnestablished() || !code.IsDisconnect(cause.EndNumber(r.GetEnd())) {
		return
	}
	one := s.slotAt(at)
	if one.disconnects == nil {
		one.disconnects = map[cause.Code]int{}
	}
	one.disconnects[code]++
	if back, ok := s.resumes.addDisconnect(r, ended); ok {
		s.addReconnect(ended, back)
	}
}

func (s *totals) addReconnect(ended int64, back resume) {
	s.minuteAt(back.accepted).reconnects[roundReconnect(back.accepted-ended)]++
}

// roundReconnect rounds a number of milliseconds to within 1%, which limits the number of different values.
func roundReconnect(ms int64) time.Duration {
	unit := time.Millisecond
	for n := ms; n >= 128; n /= 2 {
		unit *= 2
	}
	return (time.Duration(max(ms, 0)) * time.Millisecond).Round(unit)
}

func (s *totals) addLoss(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord) {
	if len(s.lost) == 2*losses.MaxLosses {
		for _, l := range s.lost[:losses.MaxLosses] {
			s.minuteAt(l.Time.UnixMilli()).unlisted++
		}
		s.lost = slices.Delete(s.lost, 0, losses.MaxLosses)
	}
	s.lost = append(s.lost, keyedLoss{lossOf(b, r), connKey{Segment{b.GetNode(), b.GetIncarnation()}, r.GetConn()}})
}

// dateCrash returns the crash whose node_lost records are in b, or nil if there are none.
//
// The records have the time at which the cluster gave up on the node, when most clients have long resumed
// elsewhere. The clients noticed the crash just before the first of them returned, so that is its date. It
// cannot be earlier than the node's last batch.
func (s *totals) dateCrash(b *clusterv1.JournalBatch, written int64) *crash {
	if b.GetState() == clusterv1.JournalState_JOURNAL_STATE_OPEN || len(b.GetRecords()) == 0 {
		return nil
	}
	segment := Segment{b.GetNode(), b.GetIncarnation()}
	c := s.crashes[segment]
	if c == nil {
		c = &crash{at: written, counted: map[int64]int{}, charted: map[int64]int{}}
		s.crashes[segment] = c
	}
	for _, r := range b.GetRecords() {
		if back, ok := s.resumes.findResume(r); ok && back.arrived >= s.segments[segment].lastAlive {
			c.at = min(c.at, back.arrived)
		}
	}
	return c
}

// amend takes back the node_lost records that the batch b supersedes.
func (s *totals) amend(b *clusterv1.JournalBatch, written int64) {
	var survived map[connKey]bool
	for prior, r := range amendingRecords(b) {
		if at, hasResumed := s.resumes.findPaired(r); hasResumed && confirmsLoss(r, at) {
			continue
		}
		if c := s.crashes[prior.Segment]; c != nil {
			s.retract(c, written)
		}
		if !isLossRecord(r) {
			if survived == nil {
				survived = map[connKey]bool{}
			}
			survived[prior] = true
		}
	}
	if survived != nil {
		s.lost = slices.DeleteFunc(s.lost, func(l keyedLoss) bool { return survived[l.key] })
	}
}

// retract removes one node_lost record of a crash.
func (s *totals) retract(c *crash, written int64) {
	for began, n := range c.counted {
		if n == 0 {
			continue
		}
		c.counted[began]--
		if floor(written, slotLength) <= began {
			c.charted[began]--
		}
		if one := s.slots[began]; one != nil && one.disconnects[cause.NodeLost] > 0 {
			one.disconnects[cause.NodeLost]--
		}
		return
	}
}

// expire forgets what happened before the given time.
func (s *totals) expire(before time.Time) {
	limit := floor(before.UnixMilli(), time.Minute)
	maps.DeleteFunc(s.slots, func(began int64, _ *slot) bool { return began < limit })
	maps.DeleteFunc(s.minutes, func(began int64, _ *minute) bool { return began < limit })
	maps.DeleteFunc(s.crashes, func(_ Segment, c *crash) bool { return c.at < limit })
	for len(s.lost) > 0 && s.lost[0].Time.Before(before) {
		s.lost = s.lost[1:]
	}
}

func (s *totals) figures(from, now time.Time) Figures {
	start := max(floor(from.UnixMilli(), slotLength), s.since.UnixMilli())
	f := Figures{Since: time.UnixMilli(start), Causes: map[cause.Code]int{}}
	length := float64(max(now.UnixMilli()-start, 1))
	// The connections that are open now would fill the whole period. Each open and close corrects that.
	var connected float64 // in connection-milliseconds
	for _, c := range s.segments {
		connected += float64(c.open) * length
	}
	for began, one := range s.slots {
		if began < floor(start, slotLength) {
			continue
		}
		connected -= float64(one.change*(began-start) + one.moment)
		for code, n := range one.disconnects {
			if n > 0 {
				f.Causes[code] += n
				f.Disconnects += n
			}
		}
	}
	if connected > 0 {
		f.MeanConnections = connected / length
		f.Rate = float64(f.Disconnects) * float64(RateWindow.Milliseconds()) / connected
	}
	times := new(latency.Histogram)
	for began, m := range s.minutes {
		if began >= floor(start, time.Minute) {
			for d, n := range m.reconnects {
				times.Add(d, n)
			}
		}
	}
	f.Reconnects, f.ReconnectP50, f.ReconnectP99 = int(times.Total()), times.Quantile(.5), times.Quantile(.99)
	return f
}

func (s *totals) lossesSince(from time.Time) (lost []losses.Loss, total int, replaced map[string]int) {
	for _, l := range s.lost {
		if !l.Time.Before(from) {
			lost = append(lost, l.Loss)
		}
	}
	total, replaced = len(lost), map[string]int{}
	for began, m := range s.minutes {
		if began >= floor(from.UnixMilli(), time.Minute) {
			total += m.unlisted
			for node, n := range m.replaced {
				replaced[node] += n
			}
		}
	}
	return lost, total, replaced
}
