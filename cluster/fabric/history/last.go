package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// Limits for looking up the last message of channels.
const (
	lastBatch = 1000 // subjects per request; nats-server allows 1024
	// Bytes of subjects per request; stays below the default max_payload even if JSON escapes every byte.
	lastBatchBytes = 128 << 10
	LastRetry      = 250 * time.Millisecond // pause after a failed request
	lastTimeout    = 5 * time.Second        // total time allowed for retries
)

// End describes the last message of a channel.
type End struct {
	Epoch string
	Seq   uint64 // sequence number of the last message, or 0 if there is none
	Time  string // timestamp of that message
	// UpTo is the stream's last sequence number at the time of the lookup, or 0 if it is
	// unknown. The server reads this number and the message atomically.
	UpTo uint64
}

// IsEmpty reports whether the response contains neither a message nor the stream's
// position. This happens if the replica does not store any messages for the requested
// subjects.
func (a *End) IsEmpty() bool { return a.Seq == 0 && a.UpTo == 0 }

// A lastRequest is a request for the last message of one channel.
type lastRequest struct {
	subject  string
	queuedAt time.Time
	done     func(End, *status.Error)
}

// A lastBatcher combines requests for the last messages of several channels in one stream.
// Batching pays off because a JetStream multi_last request costs little more for 1000
// subjects than for a few. A lastBatcher is owned by readLoop.
type lastBatcher struct {
	reader  *Reader
	stream  *Stream
	waiting []lastRequest // pending requests; at most one per subscribed channel
	busy    bool
	// knownSubject is a subject that recently had a message. It is added to every request,
	// because the server reports the stream's last sequence number only if the response
	// contains a message.
	knownSubject string
	// knownBytes is the size of that message. A request allows for it, because a response that the message fills
	// by itself counts as incomplete, and would be repeated forever.
	knownBytes int
}

// Last looks up the last message of a channel and calls done on readLoop. Failed requests
// are retried for up to lastTimeout. Last must be called on readLoop.
func (r *Reader) Last(s *Stream, subject string, done func(End, *status.Error)) {
	q := r.lasts[s]
	if q == nil {
		q = &lastBatcher{reader: r, stream: s}
		r.lasts[s] = q
	}
	q.add(lastRequest{subject, r.Now(), done})
}

// forget releases the batcher of a stream that has been removed. It must be called on readLoop.
func (r *Reader) forget(s *Stream) {
	if q := r.lasts[s]; q != nil && q.busy {
		r.After(lastTimeout, func() { r.forget(s) })
		return
	}
	delete(r.lasts, s)
}

func (q *lastBatcher) add(requests ...lastRequest) {
	q.waiting = append(q.waiting, requests...)
	if q.busy || len(q.waiting) == 0 {
		return
	}
	q.busy = true
	n, size := 0, 0
	for ; n < min(len(q.waiting), lastBatch) && size < lastBatchBytes; n++ {
		size += len(q.waiting[n].subject)
	}
	batch := append([]lastRequest(nil), q.waiting[:n]...)
	q.waiting = append([]lastRequest(nil), q.waiting[n:]...)
	q.stream.withEpoch(batch[0].queuedAt, func(epoch string, err *status.Error) {
		sent := q.reader.Do(func() { q.send(batch, epoch, false, err) })
		if !sent {
			failLasts(batch, status.ErrStopping)
		}
	})
}

func (q *lastBatcher) send(batch []lastRequest, epoch string, repeated bool, err *status.Error) {
	if err != nil {
		q.retryBatch(batch, err)
		return
	}
	request := streams.Query{Batch: lastBatch + 1, MaxBytes: streams.PageBytes + q.knownBytes}
	asked := make(map[string]bool, len(batch))
	for _, w := range batch {
		if !asked[w.subject] {
			asked[w.subject] = true
			request.MultiLast = append(request.MultiLast, w.subject)
		}
	}
	if q.knownSubject != "" && !asked[q.knownSubject] {
		request.MultiLast = append(request.MultiLast, q.knownSubject)
	}
	q.reader.queueGet(q.stream, request, func(a streams.Response) { q.handleResponse(batch, epoch, repeated, a) })
}

func (q *lastBatcher) handleResponse(batch []lastRequest, epoch string, repeated bool, a streams.Response) {
	if now, _ := q.stream.Current(); a.Err == nil && now != epoch {
		a.Err = status.ErrNoStream // the epoch has changed, so retry
	}
	if a.Err == nil && a.UpTo > 0 && q.stream.isBehind(a.UpTo) {
		a.Err = status.ErrNoStream // the stream was recreated and this node has not detected it yet
		q.stream.invalidate()
	}
	if a.Err != nil {
		q.retryBatch(batch, a.Err)
		return
	}
	if len(a.Messages) == 0 && a.UpTo == 0 {
		q.completeEmpty(batch, epoch, repeated)
		return
	}
	q.knownSubject, q.knownBytes = "", 0
	found := make(map[string]*streams.Message, len(a.Messages))
	for i := range a.Messages {
		m := &a.Messages[i]
		found[m.Subject], q.knownSubject, q.knownBytes = m, m.Subject, len(m.Data)
	}
	var again []lastRequest // requests that did not fit in the response
	for _, w := range batch {
		switch m := found[w.subject]; {
		case m != nil:
			w.done(End{epoch, m.Seq, m.Time, a.UpTo}, nil)
		case a.Pending > 0:
			again = append(again, w)
		default:
			w.done(End{Epoch: epoch, UpTo: a.UpTo}, nil)
		}
	}
	q.busy = false
	q.add(again...)
}

// completeEmpty handles a response without messages, which does not include the stream's position.
// It repeats the request with the subject of the stream's newest message, so that the empty channels
// start at the end of the stream. If that fails too, they start just before the stream's first
// message, because no channel can contain an older message.
func (q *lastBatcher) completeEmpty(batch []lastRequest, epoch string, repeated bool) {
	q.stream.AfterCheck(func(v CheckResult, err *status.Error) {
		sent := q.reader.Do(func() {
			if err == nil && v.epoch != epoch {
				err = status.ErrNoStream // the epoch has changed, so retry
			}
			switch {
			case err != nil:
				q.retryBatch(batch, err)
			case repeated || v.State.FirstSeq == 0 || v.State.FirstSeq > v.State.LastSeq:
				for _, w := range batch {
					w.done(End{Epoch: epoch, UpTo: max(v.State.FirstSeq, 1) - 1}, nil)
				}
				q.knownSubject, q.busy = "", false
				q.add()
			default:
				q.repeatWithSubjectAt(batch, epoch, v.State.LastSeq)
			}
		})
		if !sent {
			failLasts(batch, status.ErrStopping)
		}
	})
}

func (q *lastBatcher) repeatWithSubjectAt(batch []lastRequest, epoch string, seq uint64) {
	q.reader.queueGet(q.stream, streams.Query{Seq: seq, Batch: 1}, func(a streams.Response) {
		if len(a.Messages) > 0 {
			q.knownSubject, q.knownBytes = a.Messages[0].Subject, len(a.Messages[0].Data)
		}
		q.send(batch, epoch, true, a.Err)
	})
}

// retryBatch retries a failed batch. Requests that have waited longer than lastTimeout fail
// instead.
func (q *lastBatcher) retryBatch(batch []lastRequest, why *status.Error) {
	var again []lastRequest
	for _, w := range batch {
		if why == status.ErrStopping || why == status.ErrTenantRemoved || q.reader.Now().Sub(w.queuedAt) > lastTimeout {
			w.done(End{}, why)
			continue
		}
		again = append(again, w)
	}
	q.waiting = append(again, q.waiting...)
	q.reader.After(LastRetry, func() {
		q.busy = false
		q.add()
	})
}

// fail returns an error to all pending requests without retrying them.
func (q *lastBatcher) fail(why *status.Error) {
	waiting := q.waiting
	q.waiting = nil
	failLasts(waiting, why)
}

func failLasts(batch []lastRequest, why *status.Error) {
	for _, w := range batch {
		w.done(End{}, why)
	}
}
