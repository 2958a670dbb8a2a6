package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// maxClockSkew is the clock skew between this node and the NATS servers that is tolerated
// when a proof depends on the age of a message.
const maxClockSkew = 5 * time.Second

// proveNoGap determines whether a stream still has all messages of a channel after
// position, when there is no message at the position itself. count is the number of the
// channel's messages after the position. done is called on readLoop.
//
// The proof requires all of the following:
//
//   - The stream has not removed any message after the position from its front.
//   - The channel has not reached its message limit.
//   - No message after the position can have expired on any server, each of which uses its
//     own clock.
func (r *Reader) proveNoGap(s *Stream, position uint64, count int, done func(proven bool, err *status.Error)) {
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		sent := r.Do(func() { r.evaluateProof(s, v, err, position, count, done) })
		if !sent {
			done(false, status.ErrStopping)
		}
	})
}

// AllowAhead marks q as coming from a client that is ahead of this node, because it got its
// position from another node. If q cannot be recovered from the stream, it succeeds with no
// publications instead. This is safe because the later publications have yet to reach this
// node, which reports any that it misses.
//
// A position past the end of the stream is still not recovered, because it means that the
// stream has lost messages.
func (q *FetchRequest) AllowAhead() {
	done := q.Done
	q.Done = func(a FetchResult) {
		if a.Err != nil || a.Recovered {
			done(a)
			return
		}
		q.Stream.AfterCheck(func(v CheckResult, err *status.Error) {
			done(FetchResult{Recovered: err == nil && v.epoch == q.Epoch && v.State.LastSeq >= q.Since, Err: err})
		})
	}
}

// evaluateProof completes proveNoGap using a stream check that started after the channel
// was read.
func (r *Reader) evaluateProof(s *Stream, v CheckResult, err *status.Error, position uint64, count int, done func(bool, *status.Error)) {
	switch {
	case err != nil:
		done(false, err)
	case v.State.FirstSeq > position+1 || v.State.LastSeq < position || int64(count) >= v.maxMessages:
		done(false, nil)
	case v.maxAge == 0 || v.State.LastSeq == position:
		done(true, nil)
	default:
		next := streams.Query{Seq: position + 1, Batch: 1}
		r.get(s, next, func(a streams.Response) { done(isFarFromExpiry(a, v.maxAge, r.Now())) })
	}
}

// isFarFromExpiry reports whether the first message in a, which may belong to any channel,
// is more than maxClockSkew away from expiring.
func isFarFromExpiry(a streams.Response, maxAge time.Duration, now time.Time) (bool, *status.Error) {
	if a.Err == nil && len(a.Messages) == 0 {
		a.Err = status.ErrReadBroken // the replica lags or the message was just removed, so retry
	}
	if a.Err != nil {
		return false, a.Err
	}
	stored, err := time.Parse(time.RFC3339Nano, a.Messages[0].Time)
	return err == nil && now.Sub(stored) < maxAge-maxClockSkew, nil
}

// Compare checks that the message at seq still has the given timestamp. same is false if a
// different message now has that sequence number. It is true if the message is unchanged or
// has been removed. Compare must be called on readLoop, and calls done there.
func (r *Reader) Compare(s *Stream, subject string, seq uint64, time string, done func(same bool, err *status.Error)) {
	r.get(s, streams.Query{Seq: seq, NextFor: subject, Batch: 1}, func(a streams.Response) {
		other := len(a.Messages) > 0 && a.Messages[0].Seq == seq && a.Messages[0].Time != time
		done(!other, a.Err)
	})
}
