package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// maxClockSkew is the tolerated clock skew between this node and the NATS servers. It
// applies when the age of a message is used to prove that there is no gap.
const maxClockSkew = 5 * time.Second

// proveNoGap is used when there is no message at the given position. It determines whether
// the stream still contains all of the channel's later messages. The count parameter is the
// number of messages in the channel after the position. The done callback is called on
// readLoop.
//
// The proof requires all of the following:
//
//   - The sequence number of the stream's oldest message is at most position+1.
//   - The channel has not reached its message limit.
//   - No message after the position can have expired on any server, allowing for
//     differences between the servers' clocks.
func (r *Reader) proveNoGap(s *Stream, position uint64, count int, done func(proven bool, err *status.Error)) {
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		sent := r.Do(func() { r.evaluateProof(s, v, err, position, count, done) })
		if !sent {
			done(false, status.ErrStopping)
		}
	})
}

// AllowAhead marks q as coming from a client that is ahead of this node, which happens when
// the client received its position from another node. If the stream cannot serve the
// request, the request succeeds anyway with an empty result. This is safe because the later
// publications have not reached this node yet. If the node misses any of those
// publications, it reports them as lost.
//
// A position past the end of the stream is still not recovered, because such a position
// indicates that the stream has lost messages.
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

// evaluateProof is the second step of proveNoGap. It uses the result of a stream check that
// started after the channel was read.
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
		r.queueGet(s, next, func(a streams.Response) { done(isFarFromExpiry(a, v.maxAge, r.Now())) })
	}
}

// isFarFromExpiry reports whether the first message in the response has more than
// maxClockSkew left before it expires. The message may belong to any channel.
func isFarFromExpiry(a streams.Response, maxAge time.Duration, now time.Time) (bool, *status.Error) {
	if a.Err == nil && len(a.Messages) == 0 {
		a.Err = status.ErrReadBroken // the replica is lagging or the message was just removed, so retry
	}
	if a.Err != nil {
		return false, a.Err
	}
	stored, err := time.Parse(time.RFC3339Nano, a.Messages[0].Time)
	return err == nil && now.Sub(stored) < maxAge-maxClockSkew, nil
}

// Compare checks that the message at seq still has the given timestamp. The done callback
// receives false only if a different message is now stored at seq. It receives true for an
// unchanged or removed message. Compare must be called on readLoop, and the callback also
// runs there.
func (r *Reader) Compare(s *Stream, subject string, seq uint64, time string, done func(same bool, err *status.Error)) {
	r.queueGet(s, streams.Query{Seq: seq, NextFor: subject, Batch: 1}, func(a streams.Response) {
		other := len(a.Messages) > 0 && a.Messages[0].Seq == seq && a.Messages[0].Time != time
		done(!other, a.Err)
	})
}
