package history

import (
	"context"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// Retained summarizes the publications that a stream retains for one channel.
type Retained struct {
	Stream    string    // name of the JetStream stream
	Messages  uint64    // number of publications; if 0, the remaining fields are zero
	FirstSeq  uint64    // sequence number of the oldest publication
	LastSeq   uint64    // sequence number of the newest publication
	FirstTime time.Time // when the oldest publication was stored
	LastTime  time.Time // when the newest publication was stored
}

// Retained implements Fabric.Retained for the channel that is stored under the given
// subject in s.
func (h *History) Retained(ctx context.Context, s *Stream, subject string) (Retained, error) {
	if !h.AcquireSlot() {
		return Retained{}, status.ErrFetchesFull
	}
	q := &retainedQuery{reader: h.Reader, stream: s, subject: subject, result: make(chan retainedResult, 1), release: h.ReleaseSlot}
	if !q.reader.Do(q.start) {
		q.complete(status.ErrStopping)
	}
	select {
	case a := <-q.result:
		return a.retained, status.OrNil(a.err)
	case <-ctx.Done():
		return Retained{}, status.ErrReadTimeout
	}
}

type retainedResult struct {
	retained Retained
	err      *status.Error
}

// A retainedQuery is the state of one Retained call. It is owned by readLoop, which
// completes the query even if the caller has stopped waiting.
type retainedQuery struct {
	reader  *Reader
	stream  *Stream
	subject string
	result  chan retainedResult // capacity 1; receives exactly one value
	release func()

	retained Retained
}

func (q *retainedQuery) complete(err *status.Error) {
	q.release()
	q.result <- retainedResult{q.retained, err}
}

// start requests the channel's newest message, and then its oldest.
func (q *retainedQuery) start() {
	q.retained.Stream = q.stream.Name
	q.reader.Last(q.stream, q.subject, func(a End, err *status.Error) {
		if err != nil || a.Seq == 0 {
			q.complete(err)
			return
		}
		q.retained.LastSeq, q.retained.LastTime = a.Seq, storedAt(a.Time)
		// The response for the oldest message also includes the number of later messages.
		q.reader.queueGet(q.stream, streams.Query{Seq: 1, NextFor: q.subject, Batch: 1}, q.handleOldest)
	})
}

func (q *retainedQuery) handleOldest(a streams.Response) {
	if a.Err == nil && len(a.Messages) > 0 && a.Messages[0].Marker {
		q.reader.skipMarkers(q.stream, q.subject, a.Messages[0], 0, q.readAfter)
		return
	}
	if a.Err == nil && len(a.Messages) == 0 { // the channel contains only purge markers
		q.retained = Retained{Stream: q.stream.Name}
	}
	if a.Err == nil && len(a.Messages) > 0 {
		oldest := a.Messages[0]
		q.retained.Messages, q.retained.FirstSeq, q.retained.FirstTime = a.Pending+1, oldest.Seq, storedAt(oldest.Time)
	}
	q.complete(a.Err)
}

// readAfter requests the first message after a purge marker.
func (q *retainedQuery) readAfter(marker streams.Message) {
	q.reader.queueGet(q.stream, streams.Query{Seq: marker.Seq + 1, NextFor: q.subject, Batch: 1}, q.handleOldest)
}

// storedAt parses a message timestamp from the server. It returns the zero time if the
// timestamp is invalid.
func storedAt(text string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}
	}
	return at
}
