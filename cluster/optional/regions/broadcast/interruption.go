package broadcast

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// noticeTime is how long an interruption lasts after a loss. It lasts up to maxNoticeTime while
// subscribers are being notified, because the remaining ones would otherwise be skipped.
const noticeTime, maxNoticeTime = 2 * time.Second, time.Minute

// Interrupted reports whether this node's subscribers may be missing publications from
// another region. It takes no lock, and returns false if s is nil.
func (s *Service) Interrupted() bool { return s != nil && s.isInterrupted.Load() }

// Resume continues from the cursors of the previous process after an in-place upgrade. It also starts an
// interruption, because the streams ended with that process. The interruption lasts until the links are
// up, so clients that were already notified of an interruption are not told too early that it is over.
// Resume must be called before Open.
func (s *Service) Resume(cursors []*clusterv1.BroadcastCursor) {
	s.isResumed = true
	for _, c := range cursors {
		s.cursorOf(sender{c.Region, c.Process}).number.Store(c.Number)
	}
	s.locked(func() { s.needsLinks, s.lostAt = true, time.Now() })
	s.isInterrupted.Store(true)
	wakeup.Send(s.changed)
}

// recordLoss starts an interruption.
func (s *Service) recordLoss(region string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.stats[region]; st != nil {
		st.Losses++
	}
	s.lostAt = time.Now()
	wakeup.Send(s.changed)
}

// updateInterruption starts or ends the interruption, and reports whether a loss has not expired yet.
func (s *Service) updateInterruption() (hasLoss bool) {
	isInterrupted, length := false, noticeTime
	if s.deps.IsNotifying() {
		length = maxNoticeTime
	}
	s.locked(func() {
		// A loss is reported at least once, even if this goroutine is late.
		if s.Interrupted() && time.Since(s.lostAt) >= length {
			s.lostAt = time.Time{}
		}
		hasLoss = !s.lostAt.IsZero()
		isInterrupted = hasLoss || len(s.unreachable) > 0
	})
	if s.isInterrupted.Swap(isInterrupted) != isInterrupted {
		s.deps.Changed()
	}
	return hasLoss
}
