package history

import (
	"slices"
	"time"

	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/backoff"
)

// Limits for looking up the last message of channels.
const (
	lastBatch = 1000 // subjects per request; nats-server allows 1024
	// Bytes of subjects per request; stays below the default max_payload even if JSON escapes every byte.
	lastBatchBytes = 128 << 10
	LastRetry      = 250 * time.Millisecond // first pause after a failed request
	lastTimeout    = 5 * time.Second        // total time allowed for retries
	// Each channel of a request for stored messages can make NATS load a block.
	minStoredBatch, firstStoredBatch = 8, 64
	// backgroundPause is the pause after a background request for stored messages, as a multiple of its duration.
	backgroundPause = 3
)

// The pauses after failed requests. That of the foreground is shorter, because clients wait for it.
var (
	foregroundBackoff = backoff.Policy{First: LastRetry, Max: time.Second}
	backgroundBackoff = backoff.Policy{First: LastRetry, Max: 8 * time.Second}
)

// End describes the last message of a channel.
type End struct {
	Epoch string
	Seq   uint64 // sequence number of the last message, or 0 if there is none
	Time  string // timestamp of that message
	// UpTo is the stream's last sequence number at the time of the lookup, or 0 if it is
	// unknown. The server reads this number and the message atomically.
	UpTo uint64
	// First is the sequence number from which no channel had lost its last message at that time, or 0 if it is unknown.
	First uint64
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

// A lastKey identifies a lastBatcher. Background requests have their own, so that they delay no client.
type lastKey struct {
	stream       *Stream
	isBackground bool
}

// A lastBatcher combines requests for the last messages of several channels in one stream, and sends one
// batch at a time. It asks a table of ends, and reads the stored messages only if there is none. A lastBatcher
// is owned by readLoop.
type lastBatcher struct {
	lastKey
	reader      *Reader
	storedBatch int           // limit on the channels in a request for stored messages
	retry       time.Duration // the pause after the previous request if it failed, and otherwise 0
	waiting     []lastRequest // pending requests; at most one per subscribed channel
	busy        bool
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
	r.batcherOf(lastKey{s, false}).add(lastRequest{subject, r.Now(), done})
}

// LastInBackground is like Last, for a lookup for which no client waits.
func (r *Reader) LastInBackground(s *Stream, subject string, done func(End, *status.Error)) {
	r.batcherOf(lastKey{s, true}).add(lastRequest{subject, r.Now(), done})
}

func (r *Reader) batcherOf(key lastKey) *lastBatcher {
	if r.lasts[key] == nil {
		r.lasts[key] = &lastBatcher{lastKey: key, reader: r, storedBatch: firstStoredBatch}
	}
	return r.lasts[key]
}

// forget releases the state of a stream that has been removed. It must be called on readLoop.
func (r *Reader) forget(s *Stream) {
	keys := []lastKey{{s, false}, {s, true}}
	isBusy := slices.ContainsFunc(keys, func(key lastKey) bool { return r.batcherOf(key).busy })
	if p := r.paceOf(s); isBusy || p.running > 0 || p.isReviewing {
		r.After(lastTimeout, func() { r.forget(s) })
		return
	}
	for _, key := range keys {
		delete(r.lasts, key)
	}
	delete(r.paces, s)
}

func (q *lastBatcher) add(requests ...lastRequest) {
	q.waiting = append(q.waiting, requests...)
	if q.busy || len(q.waiting) == 0 {
		return
	}
	q.busy = true
	q.stream.withEpoch(q.waiting[0].queuedAt, func(epoch string, err *status.Error) {
		q.reader.Do(func() { q.askTable(epoch, err) }) // if readLoop has stopped, Reader.shutdown fails the requests
	})
}

// takeBatch removes and returns the n oldest requests.
func (q *lastBatcher) takeBatch(n int) []lastRequest {
	batch := slices.Clone(q.waiting[:n])
	clear(q.waiting[:n])
	q.waiting = q.waiting[n:]
	if len(q.waiting) == 0 {
		q.waiting = nil
	}
	return batch
}

// askTable leaves the requests in q.waiting until the response has shown whether the stream has a table.
func (q *lastBatcher) askTable(epoch string, err *status.Error) {
	if err != nil {
		q.retryBatch(nil, err)
		return
	}
	n := min(len(q.waiting), lastBatch)
	request := func() []byte {
		subjects := make([]string, n)
		for i := range subjects {
			subjects[i] = q.waiting[i].subject
		}
		return ends.LookupRequest(subjects)
	}
	q.reader.askTable(q.stream, request, func(response []byte, err *status.Error) {
		switch found, ok := ends.ParseFound(response, n); {
		case err != nil:
			q.retryBatch(nil, err)
		case !ok || found.UpTo == 0: // an empty stream may have been recreated, which completeEmpty detects
			q.send(q.takeStoredBatch(), epoch, false, nil)
		default:
			q.handleFound(q.takeBatch(n), epoch, found)
		}
	})
}

func (q *lastBatcher) handleFound(batch []lastRequest, epoch string, found ends.Found) {
	if err := q.checkEpoch(epoch, found.UpTo); err != nil {
		q.retryBatch(batch, err)
		return
	}
	for i, e := range found.Ends {
		end := End{Epoch: epoch, Seq: e.Seq, UpTo: found.UpTo, First: found.First}
		if e.Seq > 0 {
			end.Time = time.Unix(0, e.Nanos).UTC().Format(time.RFC3339Nano)
		}
		batch[i].done(end, nil)
	}
	q.retry = 0
	q.sendNext()
}

// checkEpoch returns an error if a response with the given end of the stream may belong to another epoch.
func (q *lastBatcher) checkEpoch(epoch string, upTo uint64) *status.Error {
	if now, _ := q.stream.Current(); now != epoch {
		return status.ErrNoStream
	}
	if upTo > 0 && q.stream.isBehind(upTo) { // the stream was recreated and this node has not detected it yet
		q.stream.invalidate()
		return status.ErrNoStream
	}
	return nil
}

func (q *lastBatcher) sendNext() {
	q.busy = false
	q.add()
}

// retryBatch retries a failed batch. Requests that have waited longer than lastTimeout fail
// instead.
func (q *lastBatcher) retryBatch(batch []lastRequest, why *status.Error) {
	var again []lastRequest
	for _, w := range append(batch, q.takeBatch(len(q.waiting))...) {
		if why == status.ErrStopping || why == status.ErrTenantRemoved || q.reader.Now().Sub(w.queuedAt) > lastTimeout {
			w.done(End{}, why)
			continue
		}
		again = append(again, w)
	}
	q.waiting = append(again, q.waiting...)
	policy := foregroundBackoff
	if q.isBackground && why == status.ErrReadTimeout { // the other failures cost NATS no work
		policy = backgroundBackoff
	}
	q.retry = policy.Next(q.retry)
	q.reader.After(q.retry, q.sendNext)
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
