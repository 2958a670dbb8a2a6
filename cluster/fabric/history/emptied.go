package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// recentCheck is the age up to which ProveUndropped uses the last stream check instead of starting one. No stream is
// expected to replace half of its messages in this time.
const recentCheck = time.Second

// ProveUndropped reports whether the stream's limits on bytes and age have removed no channel's last message after seq.
// Only then does a channel without messages show that it has had none. If the result is false, a fetch can still
// prove that from the index.
//
// The first argument is a lookup that has found no such message, or is zero if none has been made. isFresh states that
// seq was the end of the stream too recently for a later message to have expired. done may run on any goroutine, and
// must not block.
func (s *Stream) ProveUndropped(found End, seq uint64, isFresh bool, done func(proven bool, err *status.Error)) {
	if found.First > 0 {
		done(found.First <= seq+1, nil)
		return
	}
	s.mu.Lock()
	isRecent := s.verified && s.now().Sub(s.checkedAt) < recentCheck
	isInNewerHalf := 2*(seq+1) >= s.info.FirstSeq+s.info.LastSeq+1
	isProven := isRecent && isFresh && (s.hasRoom || isInNewerHalf)
	s.mu.Unlock()
	if isProven {
		done(true, nil)
		return
	}
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		done(err == nil && (v.State.FirstSeq <= seq+1 || isFresh && streams.HasRoom(v.State.Bytes, v.maxBytes)), err)
	})
}
