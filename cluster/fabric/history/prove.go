package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// maxClockSkew is the tolerated clock skew between this node and the NATS servers. It
// applies when the age of a message is used to prove that there is no gap.
const maxClockSkew = 5 * time.Second

// maxIndexRetries is how often one proof asks the leader node to update the index, or repeats a
// failed lookup. One request is not always enough, because an update that is shared with other
// proofs may have started too early.
const maxIndexRetries = 3

// A proof determines whether a read has returned all of a channel's messages after a position at
// which there is no message. See "Proofs" in DESIGN.md. It is owned by readLoop.
type proof struct {
	reader   *Reader
	stream   *Stream
	subject  string
	position uint64
	first    uint64          // the first sequence number of the replica that was read; 0 if it is unknown
	next     streams.Message // the first message after the position; zero if the read found none
	count    int             // number of messages in the channel after the position
	// done is called on readLoop, unless the error is ErrStopping. If unread is not 0, the proof has
	// failed because the read did not include the retained message with that sequence number.
	done func(proven bool, unread uint64, err *status.Error)

	check   CheckResult // from a stream check that started after the read
	isFull  bool        // the channel's own limit may have removed the predecessor of next
	retries int
}

// proveNoGap starts a proof. The messages are the first of the count messages after the position. They
// come from a replica that starts at the sequence number first, which is 0 if it is unknown.
func (r *Reader) proveNoGap(
	s *Stream,
	subject string,
	position, first uint64,
	messages []streams.Message,
	count int,
	done func(bool, uint64, *status.Error),
) {
	p := &proof{reader: r, stream: s, subject: subject, position: position, first: first, count: count, done: done}
	if len(messages) > 0 {
		p.next = messages[0]
	}
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		if !r.Do(func() { p.evaluate(v, err) }) {
			done(false, 0, status.ErrStopping)
		}
	})
}

// evaluate rules out the channel's own message limit, and then the limits of the whole stream.
func (p *proof) evaluate(v CheckResult, err *status.Error) {
	// If a follower is ahead of its leader, retention may already have removed messages there that the leader still has.
	v.State.FirstSeq = max(v.State.FirstSeq, p.first)
	mayHaveRemovedMore := p.first == 0 && p.next.Seq > v.State.LastSeq && !streams.HasRoom(v.State.Bytes, v.maxBytes)
	p.check, p.isFull = v, int64(p.count) >= v.limitAt(storedAt(p.next.Time))
	switch {
	case err == nil && v.State.LastSeq < p.position:
		p.reader.explainShortfall(p.stream, v, p.position, func(err *status.Error) { p.done(false, 0, err) })
	case err != nil, p.isFull && p.next.Seq == 0:
		p.done(false, 0, err)
	case mayHaveRemovedMore:
		p.done(false, 0, status.ErrUnusable)
	case !p.isFull:
		p.requireRetained(p.position, p.consultIndex)
	case p.next.Seq == p.position+1:
		p.done(true, 0, nil)
	default:
		p.consultIndex()
	}
}

// requireRetained completes the proof if neither the age limit nor the byte limit has removed a
// message after seq on any server. If it cannot show that, it calls otherwise.
func (p *proof) requireRetained(seq uint64, otherwise func()) {
	switch v := p.check; {
	case v.State.FirstSeq > seq+1:
		otherwise()
	case v.maxAge == 0 || v.State.LastSeq == seq:
		p.done(true, 0, nil)
	default:
		p.reader.queueGet(p.stream, streams.Query{Seq: seq + 1, Batch: 1}, func(a streams.Response) {
			if far, err := isFarFromExpiry(a, v.maxAge, p.reader.Now()); far || err != nil {
				p.done(far, 0, err)
				return
			}
			otherwise()
		})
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
	return !mayHaveExpired(storedAt(a.Messages[0].Time), maxAge, now), nil
}

// mayHaveExpired reports whether any server may have removed a message that was stored at the given time.
func mayHaveExpired(stored time.Time, maxAge time.Duration, now time.Time) bool {
	return maxAge > 0 && now.Sub(stored) >= maxAge-maxClockSkew
}

func (p *proof) consultIndex() {
	if p.reader.lookups == nil {
		p.done(false, 0, nil)
		return
	}
	p.reader.lookUp(p.stream, p.check.epoch, p.subject, p.evaluateIndex)
}

// evaluateIndex verifies that the channel has had no message between the position and the next
// retained message. The stream must still retain the part of that range that the index does not cover.
// That does not rule out the channel's own limit, so the index must cover the whole range for a full channel.
func (p *proof) evaluateIndex(e indexEntry, err *status.Error) {
	v, end := p.check, max(p.check.State.LastSeq+1, p.first)-1
	if p.next.Seq > 0 {
		end = p.next.Seq - 1
	}
	switch missed := e.spans.Overlap(p.position+1, end); {
	case err != nil && err != status.ErrStopping && p.retries == 0:
		p.retries++
		p.consultIndex()
	case err != nil:
		p.fail(err)
	case end <= p.position:
		p.done(true, 0, nil)
	case missed && p.next.Seq == 0 && e.spans.Newest() >= v.State.FirstSeq:
		p.done(false, e.spans.Newest(), nil) // the message was stored after the read, or the replica was lagging
	case missed || p.position < e.head.Floor:
		p.done(false, 0, nil)
	case e.head.Through >= end:
		p.done(!p.isFull || e.head.Links(p.next.Seq), 0, nil)
	case e.head.Through <= p.position || p.isFull:
		p.awaitIndex()
	case v.State.FirstSeq <= e.head.Through+1 && !mayHaveExpired(e.head.Time, v.maxAge, p.reader.Now()):
		p.done(true, 0, nil)
	default:
		p.requireRetained(e.head.Through, p.awaitIndex)
	}
}

// awaitIndex repeats the lookup after the leader node has updated the index.
func (p *proof) awaitIndex() {
	p.retries++
	if p.retries > maxIndexRetries {
		p.done(false, 0, nil)
		return
	}
	p.reader.requestIndexUpdate(p.stream, func(err *status.Error) {
		// A slow update continues, and the next request waits for it. A delay does not show that anything is missing.
		mayWait := err == status.ErrReadTimeout && p.retries < maxIndexRetries
		switch {
		case err == nil, mayWait:
			p.consultIndex()
		case err == status.ErrNoStream: // no node maintains the index at present
			p.done(false, 0, nil)
		default:
			p.fail(err)
		}
	})
}

// fail ends a proof for which the index is unavailable. A full channel has usually lost messages, so its
// reader is told of a gap instead of having to wait for the index.
func (p *proof) fail(err *status.Error) {
	if p.isFull && err != status.ErrStopping {
		err = nil
	}
	p.done(false, 0, err)
}

// FetchEmpty is like Fetch for a channel that had no messages at some time after the position, and whose
// later messages the caller receives live. It reads the channel only if it cannot prove that nothing was missed.
func (r *Reader) FetchEmpty(q *FetchRequest) {
	r.proveNoGap(q.Stream, q.Subject, q.Since, q.First, nil, 0, func(proven bool, _ uint64, err *status.Error) {
		switch epoch, _ := q.Stream.Current(); {
		case err != nil:
			q.finish(FetchResult{Err: err})
		case proven && epoch == q.Epoch:
			q.finish(FetchResult{Recovered: true})
		default:
			r.Fetch(q)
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
