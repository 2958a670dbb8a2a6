package history

import (
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// A Baseline is what the node knew about a stream before it sent a publication.
type Baseline struct {
	epoch      string // empty until the first successful check
	isVerified bool
	end        uint64 // the stream's last sequence number at the last check
}

// Baseline returns the argument for a later call to PositionOf.
func (s *Stream) Baseline() Baseline {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Baseline{s.epoch, s.verified, s.info.LastSeq}
}

// PositionOf calls done with the position of a publication that the stream has acknowledged
// with the sequence number seq. The callback may run on any goroutine and must not block.
// The position is nil only if the node has never known the stream's epoch.
//
// An acknowledgement does not include the epoch. The epoch from before the publication is
// the safe choice, because a position with an outdated epoch only causes a reported gap. A
// new publication whose number is not above the stream's known end reveals that this epoch
// is outdated. The stream is then checked, as it is if the epoch was not verified.
func (s *Stream) PositionOf(before Baseline, seq uint64, duplicate bool, done func(*clientv1.Position)) {
	if before.isVerified && (duplicate || seq > before.end) {
		done(&clientv1.Position{Incarnation: before.epoch, Seq: seq})
		return
	}
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		epoch := v.epoch
		if err != nil || v.State.LastSeq < seq {
			epoch = before.epoch
		}
		if epoch == "" {
			done(nil)
			return
		}
		done(&clientv1.Position{Incarnation: epoch, Seq: seq})
	})
}
