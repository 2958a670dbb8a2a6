package history

import (
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/status"
)

// slowReadTime is the response time from which a read counts as slow. NATS needs about 10ms for each
// block that it loads from disk.
const slowReadTime = 500 * time.Millisecond

// slowReads counts the reads that NATS answered slowly. A timeout counts only if its response arrives
// later, because a missing server causes timeouts too, but sends nothing.
type slowReads struct {
	count atomic.Uint64

	// Owned by readLoop.
	timedOut [1024]uint64 // IDs of unanswered requests, by remainder; a newer ID replaces an older one
}

// SlowReads returns the number of reads that NATS answered slowly or after their timeout.
func (r *Reader) SlowReads() uint64 { return r.slow.count.Load() }

// recordEnd records the result of the request with the given ID.
func (s *slowReads) recordEnd(id uint64, took time.Duration, err *status.Error) {
	switch {
	case err == status.ErrReadTimeout:
		*s.slot(id) = id
	case err == nil && took >= slowReadTime:
		s.count.Add(1)
	}
}

// recordLate records a message that belongs to no request in progress.
func (s *slowReads) recordLate(id uint64) {
	if id != 0 && *s.slot(id) == id {
		*s.slot(id) = 0
		s.count.Add(1)
	}
}

func (s *slowReads) slot(id uint64) *uint64 { return &s.timedOut[id%uint64(len(s.timedOut))] }
