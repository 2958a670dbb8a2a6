package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// This file looks up channels in the stored messages, for streams without a table of ends.

func (q *lastBatcher) takeStoredBatch() []lastRequest {
	n, size := 0, 0
	for ; n < min(len(q.waiting), q.storedBatch) && size < lastBatchBytes; n++ {
		size += len(q.waiting[n].subject)
	}
	return q.takeBatch(n)
}

// send requests the last stored message of each channel.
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
	q.reader.StoredLookups.Add(uint64(len(batch)))
	began := q.reader.Now()
	q.reader.queueGet(q.stream, request, func(a streams.Response) {
		took := q.reader.Now().Sub(began)
		q.resize(len(batch), took, a.Err)
		q.handleResponse(batch, epoch, repeated, a, took)
	})
}

// resize adapts the limit to the result of a request for n channels.
func (q *lastBatcher) resize(n int, took time.Duration, err *status.Error) {
	switch {
	case took >= slowReadTime:
		q.storedBatch = max(n/2, minStoredBatch)
	case err == nil && took < slowReadTime/2:
		q.storedBatch = min(max(2*n, firstStoredBatch), 2*q.storedBatch, lastBatch)
	}
}

func (q *lastBatcher) handleResponse(
	batch []lastRequest,
	epoch string,
	repeated bool,
	a streams.Response,
	took time.Duration,
) {
	if a.Err == nil {
		a.Err = q.checkEpoch(epoch, a.UpTo)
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
			w.done(End{Epoch: epoch, Seq: m.Seq, Time: m.Time, UpTo: a.UpTo}, nil)
		case a.Pending > 0:
			again = append(again, w)
		default:
			w.done(End{Epoch: epoch, UpTo: a.UpTo}, nil)
		}
	}
	q.waiting, q.retry = append(q.waiting, again...), 0
	if q.isBackground {
		q.reader.After(backgroundPause*took, q.sendNext)
		return
	}
	q.sendNext()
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
				q.knownSubject, q.retry = "", 0
				q.sendNext()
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
