package history

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// A follower can store committed messages long before a busy leader does. This file tells such a lag from a loss that
// no replica has reported, as with external NATS or a reverted disk image. See "Epochs" in DESIGN.md.

// overtakenAfter is how much newer than a missing message the leader's last message must be to show a loss. It covers
// maxClockSkew and the 20s for which a former leader can respond.
const overtakenAfter = 30 * time.Second

func (v CheckResult) isReplicated() bool { return v.Replicas.Want > 1 || v.leadership.ElectedAt() != 0 }

// isPast reports whether the leader has applied every committed message with the given timestamp. A leader takes
// office only when it has applied all earlier entries (see switchToLeader in nats-server), and it applies its own in the
// order of their timestamps. The zero time stands for an unknown timestamp.
func (v CheckResult) isPast(stored time.Time) bool {
	if !v.isReplicated() {
		return true
	}
	return !stored.IsZero() && (v.leadership.BeganAfter(stored) || v.State.LastTime.Sub(stored) > overtakenAfter)
}

// HasLost reports whether the stream ends before a message, and no lag explains that. The node must have known of the
// message before the check started. Pass the message's timestamp, or an empty string if it is unknown.
func (v CheckResult) HasLost(seq uint64, timestamp string) bool {
	return v.State.LastSeq < seq && v.isPast(storedAt(timestamp))
}

// HasLostUpTo is like HasLost for a position that this node had verified at the given time by its own clock.
func (v CheckResult) HasLostUpTo(seq uint64, verifiedAt time.Time) bool {
	return v.State.LastSeq < seq && v.isPast(verifiedAt.Add(maxClockSkew))
}

// MayHaveLost reports whether the stream, as of its last check, can lack a message that one of its leaders has applied.
// A leader never loses its own log, so only the response of a former leader can lack a message of the present term.
func (s *Stream) MayHaveLost(stored time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := CheckResult{State: s.info, Replicas: s.replicas, leadership: s.leadership}
	return v.isPast(stored) || v.leadership.ElectedAt() == 0 // older external servers do not report their elections
}

// ReportLoss makes the next check end the given epoch, unless that epoch has already ended. The caller must have
// evidence that the stream has lost a message or reused a sequence number.
func (s *Stream) ReportLoss(epoch string) {
	s.mu.Lock()
	if epoch == s.epoch {
		s.lostEpoch, s.verified = epoch, false
	}
	s.mu.Unlock()
	s.wake()
}

// renewEpoch starts a new epoch if a loss has been reported for the epoch in info. With embedded servers, the inquiry
// has run before, and has already ended the epoch if a replica knows of the loss.
func (s *Stream) renewEpoch(ctx context.Context, info *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
	s.mu.Lock()
	isLost := s.lostEpoch == Epoch(info)
	s.mu.Unlock()
	if !isLost {
		return info, nil
	}
	changed, err := s.keeper.Update(ctx, withNewEpoch(info.Config))
	if err != nil {
		return nil, err
	}
	s.log.Error(s.Class().contents()+
		" stream lost its latest messages and reused sequence numbers; a NATS server may have lost power",
		"stream", s.Name)
	s.mu.Lock()
	s.lostEpoch = ""
	s.mu.Unlock()
	return changed, nil
}

// explainShortfall is called if a client's position is past the leader's end in v. It calls done on readLoop, with nil
// if the position is invalid. The error is temporary, and means that another replica has reached the position or may
// have. External servers cannot be asked.
func (r *Reader) explainShortfall(s *Stream, v CheckResult, position uint64, done func(*status.Error)) {
	waiting := len(v.Replicas.Replicas)
	if !r.IsEmbedded() || !v.isReplicated() || waiting == 0 {
		done(nil)
		return
	}
	var why *status.Error
	query, _ := json.Marshal(streams.ReplicaQuery{Stream: s.Name, WantsEnd: true}) // cannot fail
	handle := func(a streams.Response) {
		var report streams.ReplicaReport
		switch {
		case a.Err != nil && a.Err != status.ErrNoStream: // ErrNoStream means that the server is down
			why = a.Err
		case len(a.Messages) > 0 && json.Unmarshal(a.Messages[0].Data, &report) == nil && report.LastSeq >= position:
			why = status.ErrUnusable
		}
		if waiting--; waiting == 0 {
			done(why)
		}
	}
	for _, replica := range v.Replicas.Replicas {
		subject := streams.InventorySubject(s.prefix, replica.Server) // the inquiry's queries must not wait behind these
		r.queue = append(r.queue, &get{stream: s, subject: subject, plain: query, done: handle})
	}
}
