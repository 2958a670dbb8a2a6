package history

import (
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// A Baseline is what the node knew about a stream before it sent a publication.
type Baseline struct {
	epoch string // empty if the epoch was not verified
	end   uint64 // the stream's last sequence number at the last check
}

// Baseline returns the argument for a later call to PositionOf.
func (s *Stream) Baseline() Baseline {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.verified {
		return Baseline{}
	}
	return Baseline{s.epoch, s.info.LastSeq}
}

// PositionOf calls done with the position of a publication that the stream has acknowledged
// with the sequence number seq. The callback may run on any goroutine and must not block.
// The position is nil if the stream's epoch cannot be determined.
//
// An acknowledgement does not include the epoch. The epoch from before the publication is
// the safe choice, because a position with an outdated epoch only causes a reported gap. A
// new publication whose number is not above the stream's known end reveals that this epoch
// is outdated.
func (s *Stream) PositionOf(before Baseline, seq uint64, duplicate bool, done func(*clientv1.Position)) {
	if before.epoch != "" && (duplicate || seq > before.end) {
		done(&clientv1.Position{Incarnation: before.epoch, Seq: seq})
		return
	}
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		if err != nil || v.State.LastSeq < seq {
			done(nil)
			return
		}
		done(&clientv1.Position{Incarnation: v.epoch, Seq: seq})
	})
}
